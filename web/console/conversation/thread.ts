// Arranges a timeline into the rows of the log: it adds date separators and groups consecutive messages.
import { findLast } from '../../ui/list.ts'
import { dayNumber } from '../../ui/times.ts'
import type { ActivityItem, MessageItem, TimelineItem } from '../desk/timeline.ts'

export type ThreadRow =
  | { kind: 'day'; key: string; at: number }
  | { kind: 'activity'; key: string; item: ActivityItem }
  | { kind: 'message'; key: string; item: MessageItem; isLast: boolean; showsDeliveryState: boolean }

/** Messages that are closer together than this share one timestamp. */
const GROUP_GAP_MS = 5 * 60_000

export function buildThread(items: readonly TimelineItem[], me: string, now = Date.now()): ThreadRow[] {
  const rows: ThreadRow[] = []
  // A log that starts today needs no date separator.
  let day: number | undefined = dayNumber(now)
  const newest = findLast(items, item => item.kind === 'message' && item.agent === me && !item.isRecalled)
  items.forEach((item, at) => {
    const itemDay = dayNumber(item.at)
    if (itemDay !== day) rows.push({ kind: 'day', key: `day ${itemDay}`, at: item.at })
    day = itemDay
    if (item.kind === 'activity') rows.push({ kind: 'activity', key: item.key, item })
    else {
      const next = items[at + 1]
      rows.push({
        kind: 'message',
        key: item.key,
        item,
        isLast: !isSameGroup(item, next),
        showsDeliveryState: item === newest,
      })
    }
  })
  return rows
}

const isSameGroup = (item: MessageItem, next: TimelineItem | undefined) =>
  next !== undefined &&
  next.kind === item.kind &&
  item.kind === 'message' &&
  next.from === item.from &&
  next.agent === item.agent &&
  next.at - item.at < GROUP_GAP_MS &&
  dayNumber(next.at) === dayNumber(item.at)

export interface PastConversation {
  /** The seq of the first message. */
  seq: number
  at: number
  text: string
  score: number | null
}

/** Returns the closed conversations of a session, newest first. */
export function pastConversations(items: readonly TimelineItem[]): PastConversation[] {
  const past: PastConversation[] = []
  let open: PastConversation | null = null
  for (const item of items) {
    if (item.kind === 'activity') {
      if (item.activity === 'closed' && open) past.unshift(open)
      if (item.activity === 'closed') open = null
      if (item.activity === 'reopened') open = past.shift() ?? null
      if (item.activity === 'rated' && past[0]) past[0].score = item.event.score ?? null
    } else if (item.from === 'visitor' && item.seq !== null) {
      open ??= { seq: item.seq, at: item.at, text: item.text || (item.files[0]?.name ?? ''), score: null }
    }
  }
  return past
}
