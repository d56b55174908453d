import type { Site } from '../site/site.ts'
import { allEntries } from './entry.ts'
import { flowDraftOf, isFlow } from './flow.ts'

/** The API accepts up to 200 names in a request. */
const BATCH_SIZE = 100

export type EntryChange = { on: boolean } | { public: boolean } | { category: string } | { delete: true }

/** How many entries no longer exist, and how many stay private because they are guided flows. */
export interface Skipped {
  missing: number
  flows: number
}

/** Applies a change to any number of entries. */
export async function changeEntries(site: Site, selected: readonly string[], change: EntryChange): Promise<Skipped> {
  // The API rejects a whole batch if it would make a guided flow public.
  const entries = 'public' in change && change.public ? await allEntries(site.api, '', { public: 'false' }) : []
  const flows = new Set(entries.filter(entry => isFlow(flowDraftOf(entry))).map(entry => entry.name))
  const names = selected.filter(name => !flows.has(name))
  let missing = 0
  try {
    for (let from = 0; from < names.length; from += BATCH_SIZE) {
      const body = { names: names.slice(from, from + BATCH_SIZE), ...change }
      missing += (await site.api.write<{ missing: string[] }>('POST', 'knowledge', body)).missing.length
    }
    return { missing, flows: selected.length - names.length }
  } finally {
    await site.refresh(['knowledge'])
  }
}
