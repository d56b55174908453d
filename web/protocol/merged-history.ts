// Places the histories from before sign-ins, which belong to other sessions, among the events of the verified session.
import { findLast, last } from '../ui/list.ts'
import type { SessionEvent } from './frames.ts'

export interface MergedHistory {
  events: readonly SessionEvent[]
  theirRead: number
  myRead?: number | null
}

export interface PlacedHistory {
  history: MergedHistory
  /** The index of the session's own event before which it is shown. */
  at: number
  merge: SessionEvent | undefined
  /** Its events, without their end if their conversation continues. */
  shown: readonly SessionEvent[]
  isOpen: boolean
}

/** Places each history at its merge. `histories` are ordered by sign-in, and the result is in display order. */
export function placeHistories(events: readonly SessionEvent[], histories: readonly MergedHistory[]): PlacedHistory[] {
  const placed: PlacedHistory[] = []
  for (const history of histories) {
    const end = last(history.events)
    if (!end) continue
    const merge = events.find(event => event.kind === 'merged' && event.earlier === end.session)
    // The first message after a sign-in can reach the verified session before the merge does.
    const isLater = ({ kind, ts }: SessionEvent) => ts > end.ts && (!merge || kind === 'message')
    const next = events.findIndex(event => event === merge || isLater(event))
    const before = next < 0 ? events : events.slice(0, next)
    const shown = withoutHandover(history.events)
    // A conversation that has ended must not split one that is open.
    const continued = placed.flatMap(({ at, isOpen }) => (isOpen ? at : []))
    const start = shown.some(({ kind }) => kind === 'closed') ? startOfOpen(before, continued) : undefined
    placed.push({ history, at: start ?? before.length, merge, shown, isOpen: startOfOpen(shown) !== undefined })
  }
  return placed.sort((a, b) => a.at - b.at || Number(a.isOpen) - Number(b.isOpen))
}

/** Omits the event with which the merge closed a conversation. */
function withoutHandover(events: readonly SessionEvent[]): readonly SessionEvent[] {
  const end = findLast(events, ({ kind }) => kind === 'closed' || kind === 'message')
  return end?.reason === 'merged' ? events.filter(event => event !== end) : events
}

/** `continued` are the indexes at which another session's conversation continues. */
function startOfOpen(events: readonly SessionEvent[], continued: readonly number[] = []): number | undefined {
  let start: number | undefined
  let startOfClosed = 0
  for (const [index, { kind, from }] of events.entries()) {
    if (continued.includes(index)) start ??= index
    if (kind === 'closed') {
      startOfClosed = start ?? startOfClosed
      start = undefined
    } else if (kind === 'reopened') start ??= startOfClosed
    else if (kind === 'assigned' || (kind === 'message' && from?.kind === 'visitor')) start ??= index
  }
  return start
}
