import type { ConversationState } from '../desk/conversation.ts'
import type { MessageItem } from '../desk/timeline.ts'

type Thread = Pick<ConversationState, 'session' | 'items'>

/** The messages of a thread and of those merged into it, oldest first. Only the thread's own keep their keys. */
export function forwardable(thread: Thread, sources: readonly Thread[]): MessageItem[] {
  const merged = sources.flatMap(({ session, items }) =>
    items.map(item => ({ ...item, key: `${session}/${item.key}` })),
  )
  return [...thread.items, ...merged]
    .filter((item): item is MessageItem => item.kind === 'message' && !item.isRecalled)
    .sort((a, b) => a.at - b.at)
}
