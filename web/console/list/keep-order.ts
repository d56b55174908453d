// Keeps the rows in place while the pointer is over the list.
import type { ListEntry } from '../desk/lists.ts'

export interface DisplayedEntry extends ListEntry {
  /** The entry has left the list. Its row stays until the pointer leaves, so that a click cannot hit another row. */
  isRemoved?: boolean
}

/** Returns the entries of `next` in the order of `before`, with new entries last. */
export function keepOrder(before: readonly DisplayedEntry[], next: readonly ListEntry[]): readonly DisplayedEntry[] {
  if (before.length <= next.length && before.every(({ session }, at) => next[at]?.session === session)) return next
  const remaining = new Map(next.map(entry => [keyOf(entry), entry]))
  const kept = before.map(entry => {
    const current = remaining.get(keyOf(entry))
    remaining.delete(keyOf(entry))
    return current ?? (entry.isRemoved ? entry : { ...entry, isRemoved: true })
  })
  return [...kept, ...remaining.values()]
}

/** The list of mentions has one row for each mention, so a conversation can appear more than once. */
const keyOf = ({ session, mention }: ListEntry) => `${session} ${mention?.seq ?? ''}`
