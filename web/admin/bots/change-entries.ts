import type { Site } from '../site/site.ts'
import { allEntries } from './entry.ts'
import { flowDraftOf, isFlow } from './flow.ts'
import { type Visibility, visibilityFlags } from './visibility.ts'

/** The API accepts up to 200 names in a request. */
const BATCH_SIZE = 100

export type EntryChange = { on: boolean } | { visibility: Visibility } | { category: string } | { delete: true }

/** How many entries no longer exist, and how many keep their visibility because they are guided flows. */
export interface Skipped {
  missing: number
  flows: number
}

/** Applies a change to any number of entries. */
export async function changeEntries(site: Site, selected: readonly string[], change: EntryChange): Promise<Skipped> {
  const visibility = 'visibility' in change ? change.visibility : null
  const chosen = new Set(selected)
  const entries = visibility ? (await allEntries(site.api)).filter(entry => chosen.has(entry.name)) : []
  const fields = visibility ? visibilityFlags(visibility) : change
  // The API rejects a whole batch if it would make a guided flow public or for agents only.
  const skipped = visibility === 'bots' ? [] : entries.filter(entry => isFlow(flowDraftOf(entry)))
  const flows = new Set(skipped.map(entry => entry.name))
  const names = selected.filter(name => !flows.has(name))
  let missing = 0
  try {
    for (let from = 0; from < names.length; from += BATCH_SIZE) {
      const body = { names: names.slice(from, from + BATCH_SIZE), ...fields }
      missing += (await site.api.write<{ missing: string[] }>('POST', 'knowledge', body)).missing.length
    }
    return { missing, flows: selected.length - names.length }
  } finally {
    await site.refresh(['knowledge'])
  }
}
