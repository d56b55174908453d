// An invitation is several requests: it adds the account, fills it in, and creates the link. They share one row.
// So do the batches of an import.
import { splitTarget } from './changes.ts'
import { type Entry, outcomeOf } from './sentence.ts'

/** The entries of one row, oldest first. */
export type Steps = readonly [Entry, ...Entry[]]

/** The form sends its requests one after another, so a later one is a separate action. */
const INVITATION_MS_MAX = 60_000
/** A batch that follows a longer pause belongs to another import. */
const IMPORT_PAUSE_MS_MAX = 300_000

/** The ID of the teammate whom an entry added. */
export function addedAgent({ method, target }: Entry): string | undefined {
  const { request, changes } = splitTarget(target)
  const agent = method === 'POST' && request === '/v1/agents' && changes.agent?.[1]
  return typeof agent === 'string' ? agent : undefined
}

/** Returns the invitation that begins with `first`, if it is complete and each step succeeded. */
function invitationOf(first: Entry, later: () => readonly Entry[]): Steps | undefined {
  const agent = addedAgent(first)
  if (!agent || outcomeOf(first) !== 'done') return undefined
  const details = [`PUT /v1/agents/${agent}/profile`, `PUT /v1/seats/${agent}`, `PUT /v1/agents/${agent}/email`]
  const links = [`POST /v1/agents/${agent}/link`, `POST /v1/agents/${agent}/link/mail`]
  const steps: [Entry, ...Entry[]] = [first]
  for (const entry of later()) {
    if (entry.ts_ms - first.ts_ms > INVITATION_MS_MAX) break
    if (entry.who !== first.who || entry.address !== first.address) continue
    const request = `${entry.method} ${entry.target.split(' ')[0]}`
    if (outcomeOf(entry) !== 'done' || ![...details, ...links].includes(request)) break
    steps.push(entry)
    if (links.includes(request)) return steps
  }
  return undefined
}

const isStoredBatch = (entry: Entry) =>
  entry.method === 'POST' && /^\/v1\/imports(?:[? ]|$)/.test(entry.target) && outcomeOf(entry) === 'done'

/** Returns the batches that one actor imported in a row, beginning with `first`. A failed batch has its own row. */
function importOf(first: Entry, later: () => readonly Entry[]): Steps | undefined {
  if (!isStoredBatch(first)) return undefined
  const steps: [Entry, ...Entry[]] = [first]
  let previous = first
  for (const entry of later()) {
    if (entry.ts_ms - previous.ts_ms > IMPORT_PAUSE_MS_MAX) break
    if (entry.who !== first.who || entry.address !== first.address) continue
    if (!isStoredBatch(entry)) break
    steps.push(entry)
    previous = entry
  }
  return steps
}

/** Groups actions into rows. Both lists are newest first. */
export function rowsOf(actions: readonly Entry[]): Steps[] {
  const oldestFirst = [...actions].reverse()
  const shown = new Set<Entry>()
  const rows: Steps[] = []
  for (const [at, entry] of oldestFirst.entries()) {
    if (shown.has(entry)) continue
    const later = () => oldestFirst.slice(at + 1)
    const steps = invitationOf(entry, later) ?? importOf(entry, later) ?? [entry]
    for (const step of steps) shown.add(step)
    rows.push(steps)
  }
  return rows.reverse()
}
