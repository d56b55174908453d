// Arranges a conversation into the rows of the log: groups of messages, notices and separators.
import type { MessageItem, PromptItem, TimelineItem } from '../../protocol/state.ts'
import { findLast } from '../../ui/list.ts'
import { dayNumber } from '../../ui/times.ts'

const PAUSE_MS = 5 * 60_000

export type BubbleItem = MessageItem | PromptItem
export type Row =
  | { kind: 'day'; key: string; at: number }
  | { kind: 'new'; key: string }
  | { kind: 'notice'; key: string; item: Exclude<TimelineItem, BubbleItem> }
  | {
      kind: 'message'
      key: string
      item: BubbleItem
      /** Whether it starts or ends a group of messages. This sets its corners, and the last one has the avatar. */
      isFirst: boolean
      isLast: boolean
      /** The time is shown if a pause follows, or if this is the last item. */
      showsTime: boolean
      /** The delivery state is shown only for the visitor's newest message. */
      showsDelivery: boolean
      /** The choice that the visitor picked from the message's `choices`. */
      picked: string | null
    }

const isBubble = (item: TimelineItem | undefined): item is BubbleItem =>
  item?.kind === 'message' || item?.kind === 'prompt'
const authorOf = (item: BubbleItem) =>
  item.from === 'agent' ? `agent ${item.agent?.agent}` : (item.kind === 'message' && item.bot?.id) || item.from

function isSameGroup(one: TimelineItem | undefined, next: TimelineItem | undefined): boolean {
  return (
    isBubble(one) &&
    isBubble(next) &&
    authorOf(one) === authorOf(next) &&
    next.at - one.at < PAUSE_MS &&
    dayNumber(one.at) === dayNumber(next.at)
  )
}

export function rowsOf(thread: readonly TimelineItem[], firstUnread: number | null): Row[] {
  const rows: Row[] = []
  const newestOwn = findLast(
    thread,
    item => item.kind === 'message' && item.from === 'visitor' && item.delivery !== 'failed' && !item.isRecalled,
  )
  const repliesBySeq = new Map<number, string>()
  for (const item of thread) if (item.kind === 'message' && item.replyTo) repliesBySeq.set(item.replyTo, item.text)
  for (const [at, item] of thread.entries()) {
    const [before, after] = [thread[at - 1], thread[at + 1]]
    if (!before || dayNumber(before.at) !== dayNumber(item.at)) {
      rows.push({ kind: 'day', key: `day ${item.key}`, at: item.at })
    }
    const isNew = firstUnread !== null && item.seq === firstUnread
    if (isNew && before) rows.push({ kind: 'new', key: 'new' })
    if (!isBubble(item)) {
      rows.push({ kind: 'notice', key: item.key, item })
      continue
    }
    const isLast = !isSameGroup(item, after) || (firstUnread !== null && after?.seq === firstUnread)
    rows.push({
      kind: 'message',
      key: item.key,
      item,
      isFirst: !isSameGroup(before, item) || isNew,
      isLast,
      showsTime: isLast && (!after || after.at - item.at >= PAUSE_MS),
      showsDelivery: item === newestOwn,
      picked: repliesBySeq.get(item.seq ?? -1) ?? null,
    })
  }
  return rows
}

/** Returns the choices that are active until the visitor writes. A bot's choices also end with its handoff. */
export function openChoices(thread: readonly TimelineItem[]): { seq: number; choices: readonly string[] } | null {
  const latest = findLast(thread, item => item.kind === 'message' || item.kind === 'ended')
  if (latest?.kind !== 'message' || latest.from === 'visitor' || latest.isRecalled || latest.seq === null) return null
  if (latest.bot && thread.at(-1) !== latest) return null
  return latest.choices.length ? { seq: latest.seq, choices: latest.choices } : null
}
