// Keeps the rows in place while the pointer is over the list.
import type { ListEntry, ListState } from '../desk/lists.ts'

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
