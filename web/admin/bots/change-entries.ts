import type { Site } from '../site/site.ts'

/** The API accepts up to 200 names in a request. */
const BATCH_SIZE = 100

export type EntryChange = { on: boolean } | { public: boolean } | { category: string } | { delete: true }

/** Applies a change to any number of entries. Returns how many of them no longer exist. */
export async function changeEntries(site: Site, names: readonly string[], change: EntryChange): Promise<number> {
  let missing = 0
  try {
    for (let from = 0; from < names.length; from += BATCH_SIZE) {
      const body = { names: names.slice(from, from + BATCH_SIZE), ...change }
      missing += (await site.api.write<{ missing: string[] }>('POST', 'knowledge', body)).missing.length
    }
    return missing
  } finally {
    await site.refresh(['knowledge'])
  }
}
