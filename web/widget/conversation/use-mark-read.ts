import { useEffect, useRef, useState } from 'preact/hooks'
import type { ChatActions } from '../../protocol/actions.ts'
import type { ChatState, TimelineItem } from '../../protocol/state.ts'
import { last } from '../../ui/list.ts'

/**
 * Marks messages as read while they are visible. Returns the seq of the first one that arrived while the visitor was
 * away, for the "New messages" separator.
 */
export function useMarkRead(
  state: ChatState,
  chat: ChatActions,
  thread: readonly TimelineItem[],
  isShown: boolean,
): number | null {
  const isVisible = useVisible()
  const isSeen = isShown && isVisible
  const wasAway = useRef(true)
  const [firstUnread, setFirstUnread] = useState<number | null>(null)
  useEffect(() => {
    if (!isSeen) {
      wasAway.current = true
      return
    }
    // Unread items in another conversation stay unread.
    if (state.firstUnread !== null && thread.some(({ seq }) => seq === state.firstUnread)) {
      if (wasAway.current) setFirstUnread(state.firstUnread)
      chat.read(last(thread) === last(state.items) ? undefined : (last(thread)?.seq ?? 0))
    } else if (
      state.firstUnread === null &&
      (state.unread > 0 || thread.some(({ key }) => key.startsWith('earlier ')))
    ) {
      // Replies from before a sign-in have no seq here.
      chat.read()
    }
    // Missed messages can arrive a moment after the page becomes visible, once the chat has reconnected.
    if (state.connection === 'online' || state.connection === 'idle') wasAway.current = false
  }, [isSeen, state.unread, state.connection, state.isLoadingEarlier, thread[0]?.key, chat])
  return firstUnread
}

function useVisible(): boolean {
  const [isVisible, setVisible] = useState(!document.hidden)
  useEffect(() => {
    const update = () => setVisible(!document.hidden)
    document.addEventListener('visibilitychange', update)
    return () => document.removeEventListener('visibilitychange', update)
  }, [])
  return isVisible
}
