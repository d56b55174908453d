import { ApiError } from '../../protocol/api.ts'
import type { Site } from '../site/site.ts'
import { entryPath } from './entry.ts'
import type { Entry, SavedEntry } from './types.ts'

/**
 * Saves an entry, and renames it if its name is not `oldName`. `oldName` is null for a new entry.
 * Returns null without saving if another entry has the name, because a PUT would replace that entry.
 */
export async function saveEntry(
  site: Site,
  { name, ...body }: Entry,
  oldName: string | null,
): Promise<SavedEntry | null> {
  const existingName = name === oldName ? name : await storedName(site, name)
  if (existingName !== null && existingName !== oldName) return null
  const query = oldName !== null && oldName !== name ? `?rename_to=${encodeURIComponent(name)}` : ''
  return site.write<SavedEntry>('PUT', entryPath(oldName ?? name) + query, body, { changes: ['knowledge'] })
}

async function storedName(site: Site, name: string): Promise<string | null> {
  try {
    return (await site.api.get<Entry>(entryPath(name))).name
  } catch (error) {
    if (error instanceof ApiError && error.status === 404) return null
    throw error
  }
}
