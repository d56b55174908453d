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

/** Places the earlier events at their merge. Their end is omitted if their conversation continues. */
export function placeHistory(events: readonly SessionEvent[], earlier: readonly SessionEvent[]) {
  const end = last(earlier)
  const merge = events.find(event => event.kind === 'merged' && event.earlier === end?.session)
  // The first message after a sign-in can reach the verified session before the merge does.
  const isLater = ({ kind, ts }: SessionEvent) => ts > (end?.ts ?? 0) && (!merge || kind === 'message')
  const next = events.findIndex(event => event === merge || isLater(event))
  const before = next < 0 ? events : events.slice(0, next)
  const isRecent = !merge || merge.ts - (end?.ts ?? 0) < MERGE_DELAY_MS_MAX
  const continues = end?.kind === 'closed' && end.by?.kind === 'system' && isRecent
  const shown = continues ? earlier.slice(0, -1) : earlier
  // A conversation that has ended must not split one that is open.
  const start = shown.some(({ kind }) => kind === 'closed') ? startOfOpen(before) : undefined
  return { at: start ?? before.length, merge, shown }
}

function startOfOpen(events: readonly SessionEvent[]): number | undefined {
  let start: number | undefined
  let startOfClosed = 0
  for (const [index, { kind, from }] of events.entries()) {
    if (kind === 'closed') {
      startOfClosed = start ?? startOfClosed
      start = undefined
    } else if (kind === 'reopened') start ??= startOfClosed
    else if (kind === 'assigned' || (kind === 'message' && from?.kind === 'visitor')) start ??= index
  }
  return start
}
