// Splits a session's single timeline into the separate conversations that the visitor sees.
import type { ChatState, TimelineItem } from '../../protocol/state.ts'
import { last } from '../../ui/list.ts'

/** Identifies a conversation: the newest one, the one that contains an item, or the one after an `ended` item. */
export type ThreadAnchor = 'newest' | { with: string } | { after: string | null }

/** Whether the item ends a conversation. It does not if the conversation was reopened right after it. */
const endsConversation = (items: readonly TimelineItem[], at: number) =>
  items[at]?.kind === 'ended' && items[at + 1]?.kind !== 'waiting'

export function threadAt(items: readonly TimelineItem[], anchor: ThreadAnchor): readonly TimelineItem[] {
  let at = items.length - 1
  if (anchor !== 'newest') {
    const key = 'with' in anchor ? anchor.with : anchor.after
    at = items.findIndex(item => item.key === key)
    if ('after' in anchor) at++
  }
  let start = Math.max(at, 0)
  while (start > 0 && !endsConversation(items, start - 1)) start--
  let end = Math.max(at, 0)
  while (end < items.length && !endsConversation(items, end)) end++
  return items.slice(start, end + 1)
}

/** Returns the anchor of the conversation that follows the last ended one. */
export const nextConversationAnchor = (items: readonly TimelineItem[]): ThreadAnchor => ({
  after: last(items.filter((_, at) => endsConversation(items, at)))?.key ?? null,
})

/** The conversation with the first unread item, or else the last one, even if a prompt was shown after it ended. */
export function unreadAnchor({ items, firstUnread, conversation }: ChatState): ThreadAnchor {
  const unread = firstUnread === null ? undefined : items.find(({ seq }) => seq === firstUnread)
  const key = unread?.key ?? (conversation?.state === 'ended' ? conversation.key : undefined)
  const hasEnded = key !== undefined && last(threadAt(items, { with: key }))?.kind === 'ended'
  return hasEnded ? { with: key } : 'newest'
}
