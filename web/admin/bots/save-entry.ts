import { ApiError } from '../../protocol/api.ts'
import type { Site } from '../site/site.ts'
import { entryPath } from './entry.ts'
import type { Entry, SavedEntry } from './types.ts'

/**
 * Saves an entry, and removes it under `oldName` if it was renamed. `oldName` is null for a new entry.
 * Returns null without saving if another entry has the name, because a PUT would replace that entry.
 */
export async function saveEntry(
  site: Site,
  { name, ...body }: Entry,
  oldName: string | null,
): Promise<SavedEntry | null> {
  const put = () => site.api.write<SavedEntry>('PUT', entryPath(name), body)
  const existingName = name === oldName ? name : await storedName(site, name)
  if (existingName !== null && existingName !== oldName) return null
  try {
    let saved = await put()
    if (oldName !== null && oldName !== name) {
      await site.api.write('DELETE', entryPath(oldName))
      // Only the case has changed. The API ignores case and keeps the first spelling, so the entry is created again.
      if (existingName !== null) saved = await put()
    }
    return { ...saved, similar: saved.similar.filter(({ entry }) => entry !== oldName) }
  } finally {
    await site.refresh(['knowledge'])
  }
}

async function storedName(site: Site, name: string): Promise<string | null> {
  try {
    return (await site.api.get<Entry>(entryPath(name))).name
  } catch (error) {
    if (error instanceof ApiError && error.status === 404) return null
    throw error
  }
}
