// Relates the history from before a sign-in, which belongs to another session, to the events of the verified session.
import { findLast, last } from '../ui/list.ts'
import type { SessionEvent } from './frames.ts'

/** A merge reaches the verified session within this time, unless a node fails. */
const MERGE_DELAY_MS_MAX = 10_000

export interface MergedHistory {
  events: readonly SessionEvent[]
  theirRead: number
  myRead?: number | null
}

/** Returns the newest merge, unless its history, or that of a later sign-in, is known. */
export function unloadedMerge(events: readonly SessionEvent[], known?: MergedHistory): SessionEvent | undefined {
  const merge = findLast(events, ({ kind }) => kind === 'merged')
  const newest = known && last(known.events)
  return merge?.upto && !(newest && (newest.session === merge.earlier || newest.ts > merge.ts)) ? merge : undefined
}

/** Decides where the earlier events are shown, and omits their end if the conversation continues. */
export function placeHistory(events: readonly SessionEvent[], earlier: readonly SessionEvent[]) {
  const end = last(earlier)
  const merge = events.find(event => event.kind === 'merged' && event.earlier === end?.session)
  // They begin the conversation that was open at the merge, or else follow the last closed one.
  let at = 0
  let previous = 0
  for (const [index, event] of events.entries()) {
    if (merge ? event === merge : event.ts > (end?.ts ?? 0)) break
    if (event.kind === 'closed') [previous, at] = [at, index + 1]
    if (event.kind === 'reopened') at = previous
  }
  const isRecent = !merge || merge.ts - (end?.ts ?? 0) < MERGE_DELAY_MS_MAX
  const continues = end?.kind === 'closed' && end.by?.kind === 'system' && isRecent
  return { at, merge, shown: continues ? earlier.slice(0, -1) : earlier }
}
