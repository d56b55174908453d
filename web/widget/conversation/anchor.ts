// A session is one timeline for ever; people think in conversations. This cuts the timeline into them.
import type { ChatState, TimelineItem } from '../../protocol/state.ts'
import { last } from '../../ui/list.ts'

/** Which conversation is looked at: the newest; the one that has this item; or what is said after this end. */
export type ThreadAnchor = 'newest' | { with: string } | { after: string | null }

/** A conversation that was opened again after its end goes on: that end is no boundary. */
const ends = (items: readonly TimelineItem[], at: number) =>
  items[at]?.kind === 'ended' && items[at + 1]?.kind !== 'waiting'

export function threadAt(items: readonly TimelineItem[], place: ThreadAnchor): readonly TimelineItem[] {
  let at = items.length - 1
  if (place !== 'newest') {
    const key = 'with' in place ? place.with : place.after
    at = items.findIndex(item => item.key === key)
    if ('after' in place) at++
  }
  let start = Math.max(at, 0)
  while (start > 0 && !ends(items, start - 1)) start--
  let end = Math.max(at, 0)
  while (end < items.length && !ends(items, end)) end++
  return items.slice(start, end + 1)
}

/** Behind it stands what is said next. */
export const lastEnd = (items: readonly TimelineItem[]): ThreadAnchor => ({
  after: last(items.filter((_, at) => ends(items, at)))?.key ?? null,
})

/** The conversation with the first unread item, or else the last one. A trigger's text after its end does not replace it. */
export function unreadAnchor({ items, firstUnread, conversation }: ChatState): ThreadAnchor {
  const unread = firstUnread === null ? undefined : items.find(({ seq }) => seq === firstUnread)
  const key = unread?.key ?? (conversation?.state === 'ended' ? conversation.key : undefined)
  const isOver = key !== undefined && last(threadAt(items, { with: key }))?.kind === 'ended'
  return isOver ? { with: key } : 'newest'
}
