import { useEffect, useRef, useState } from 'preact/hooks'
import type { ChatActions } from '../../protocol/actions.ts'
import type { ChatState, TimelineItem } from '../../protocol/state.ts'
import { last } from '../../ui/list.ts'

/**
 * Tells that the messages were read while they are on the screen. Returns the first that came while the visitor was
 * away, for the line "New messages"; what comes while they look on needs none.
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
    if (state.unread > 0 && thread.some(({ seq }) => seq === state.firstUnread)) {
      if (wasAway.current) setFirstUnread(state.firstUnread)
      chat.read(last(thread) === last(state.items) ? undefined : (last(thread)?.seq ?? 0))
    }
    // Messages that were missed may come a moment after the page is looked at again.
    if (state.connection === 'online' || state.connection === 'idle') wasAway.current = false
  }, [isSeen, state.unread, state.connection, thread[0]?.key, chat])
  return firstUnread
}

function useVisible(): boolean {
  const [isVisible, setVisible] = useState(!document.hidden)
  useEffect(() => {
    const look = () => setVisible(!document.hidden)
    document.addEventListener('visibilitychange', look)
    return () => document.removeEventListener('visibilitychange', look)
  }, [])
  return isVisible
}
