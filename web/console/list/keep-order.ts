// Lists never slide under the pointer: while it is over them every row keeps its place.
import type { ListEntry } from '../desk/lists.ts'

export interface DisplayedEntry extends ListEntry {
  /** It is in this list no more. Its row stays until the pointer has left, so that nobody presses another one. */
  isGone?: boolean
}

/** `next` in the places that were there `before`; what is new comes last. */
export function keepOrder(before: readonly DisplayedEntry[], next: readonly ListEntry[]): readonly DisplayedEntry[] {
  if (before.length <= next.length && before.every(({ session }, at) => next[at]?.session === session)) return next
  const left = new Map(next.map(entry => [keyOf(entry), entry]))
  const kept = before.map(entry => {
    const now = left.get(keyOf(entry))
    left.delete(keyOf(entry))
    return now ?? (entry.isGone ? entry : { ...entry, isGone: true })
  })
  return [...kept, ...left.values()]
}

/** A conversation stands in a list of mentions as often as somebody was mentioned in it. */
const keyOf = ({ session, mention }: ListEntry) => `${session} ${mention?.seq ?? ''}`
