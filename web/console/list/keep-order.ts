// Keeps the rows in place while the pointer is over the list.
import { entryKey, type ListEntry, type ListState } from '../desk/lists.ts'

export interface DisplayedEntry extends ListEntry {
  /** The entry has left the list. Its row stays until the pointer leaves, so that a click cannot hit another row. */
  isRemoved?: boolean
}

export interface Displayed {
  entries: readonly DisplayedEntry[]
  /** The list has finished loading once. */
  hasSettled: boolean
  isFrozen: boolean
}

export const NOTHING_DISPLAYED: Displayed = { entries: [], hasSettled: false, isFrozen: false }

/** A list that is still loading is not frozen, because a live chat that arrives late would go to its end. */
export function display(
  before: Displayed,
  list: Pick<ListState, 'entries' | 'isSettled'>,
  isHovered: boolean,
): Displayed {
  const isFrozen = isHovered && before.hasSettled
  const entries = isFrozen ? keepOrder(before.entries, list.entries) : list.entries
  return { entries, hasSettled: before.hasSettled || list.isSettled, isFrozen }
}

/** Returns the entries of `next` in the order of `before`, with new entries last. */
export function keepOrder(before: readonly DisplayedEntry[], next: readonly ListEntry[]): readonly DisplayedEntry[] {
  if (before.every((entry, at) => next[at] && entryKey(next[at]) === entryKey(entry))) return next
  const remaining = new Map(next.map(entry => [keyOf(entry), entry]))
  const kept = before.map(entry => {
    // A conversation keeps its place when its visitor returns, which changes its key.
    const asEarlier = entry.row && keyOf({ ...entry, row: { ...entry.row, earlier: {} } })
    const key = asEarlier && remaining.has(asEarlier) ? asEarlier : keyOf(entry)
    const current = remaining.get(key)
    remaining.delete(key)
    return current ?? (entry.isRemoved ? entry : { ...entry, isRemoved: true })
  })
  return [...kept, ...remaining.values()]
}

/** The list of mentions has one row for each mention, so a conversation can appear more than once. */
const keyOf = (entry: ListEntry) => `${entryKey(entry)} ${entry.mention?.seq ?? ''}`
