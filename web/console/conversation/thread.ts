// Arranges what a log shows: days, and who said several things in a row.
import { findLast } from '../../ui/list.ts'
import { dayNumber } from '../../ui/times.ts'
import type { ActivityItem, MessageItem, TimelineItem } from '../desk/timeline.ts'

export type ThreadRow =
  | { kind: 'day'; key: string; at: number }
  | { kind: 'happened'; key: string; item: ActivityItem }
  | { kind: 'said'; key: string; item: MessageItem; isLast: boolean; hasState: boolean }

/** Times stand only where so much lies between. */
const TOGETHER_MS = 5 * 60_000

export function buildThread(items: readonly TimelineItem[], me: string, now = Date.now()): ThreadRow[] {
  const parts: ThreadRow[] = []
  // What was said today needs no day.
  let day: number | undefined = dayNumber(now)
  const newest = findLast(items, item => item.kind === 'message' && item.agent === me && !item.isRecalled)
  items.forEach((item, at) => {
    const today = dayNumber(item.at)
    if (today !== day) parts.push({ kind: 'day', key: `day ${today}`, at: item.at })
    day = today
    if (item.kind === 'happened') parts.push({ kind: 'happened', key: item.key, item })
    else {
      const next = items[at + 1]
      parts.push({ kind: 'said', key: item.key, item, isLast: !isSameGroup(item, next), hasState: item === newest })
    }
  })
  return parts
}

const isSameGroup = (item: MessageItem, next: TimelineItem | undefined) =>
  next !== undefined &&
  next.kind === item.kind &&
  item.kind === 'message' &&
  next.from === item.from &&
  next.agent === item.agent &&
  next.at - item.at < TOGETHER_MS &&
  dayNumber(next.at) === dayNumber(item.at)

export interface PastConversation {
  /** The first message. */
  seq: number
  at: number
  text: string
  score: number | null
}

/** The conversations of a session that are over, the newest first. */
export function pastConversations(items: readonly TimelineItem[]): PastConversation[] {
  const past: PastConversation[] = []
  let open: PastConversation | null = null
  for (const item of items) {
    if (item.kind === 'happened') {
      if (item.what === 'closed' && open) past.unshift(open)
      if (item.what === 'closed') open = null
      if (item.what === 'reopened') open = past.shift() ?? null
      if (item.what === 'rated' && past[0]) past[0].score = item.event.score ?? null
    } else if (item.from === 'visitor' && item.seq !== null) {
      open ??= { seq: item.seq, at: item.at, text: item.text || (item.files[0]?.name ?? ''), score: null }
    }
  }
  return past
}
