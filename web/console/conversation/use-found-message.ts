import { useEffect, useLayoutEffect, useRef, useState } from 'preact/hooks'
import type { useScroll } from '../../ui/use-scroll.ts'
import type { Conversation } from '../desk/conversation.ts'

/** A message to show, such as a search result. Each new object is shown once. */
export type MessageTarget = { seq: number } | null

/** Loads the target's page and scrolls to it. Returns the seq of the message to highlight. */
export function useFoundMessage(
  conversation: Conversation,
  target: MessageTarget,
  scroll: ReturnType<typeof useScroll>,
) {
  const [found, setFound] = useState<MessageTarget>(null)
  const shown = useRef<MessageTarget>(null)
  useEffect(() => {
    if (!target) {
      // The agent has gone from an earlier message to the session's last conversation.
      if (found) scroll.toEnd()
      return setFound(null)
    }
    let isCurrent = true
    void conversation.loadBackTo(target.seq).then(seq => isCurrent && setFound({ seq }))
    return () => {
      isCurrent = false
    }
  }, [conversation, target])
  // Runs after every render, because the message can appear a render later than its seq.
  useLayoutEffect(() => {
    const element = found && shown.current !== found && scroll.log.current?.querySelector('.highlighted')
    if (!element) return
    shown.current = found
    // Scroll events arrive later. Reporting both positions now keeps the next render from jumping back to the end.
    scroll.onScroll()
    element.scrollIntoView({ block: 'center' })
    scroll.onScroll()
  })
  return found?.seq
}
