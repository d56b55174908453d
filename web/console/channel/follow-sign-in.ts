import { useEffect, useRef } from 'preact/hooks'
import type { Conversation } from '../desk/conversation.ts'
import { moveField } from '../tickets/move-draft.ts'
import { useScreen } from '../use-screen.ts'

const POLL_MS = 200
const POLLS_MAX = 25

interface Props {
  conversation: Conversation
  /** A dialog that belongs to the pane would close with it. */
  isDialogOpen: boolean
}

/** Moves the agent and their draft to the session in which the open chat continues after its visitor signs in. */
export function FollowSignIn({ conversation, isDialogOpen }: Props): null {
  const screen = useScreen()
  const { session, view } = conversation.state
  const wasOpen = useRef(false)
  wasOpen.current ||= view !== null && view.state !== 'closed'
  const target = wasOpen.current && conversation.isClosedByMerge && !isDialogOpen ? view?.merged_into : null
  useEffect(() => {
    if (!target) return
    let isWanted = true
    const follow = async () => {
      // The composer chooses its field and takes the focus when it first appears, so the chat must have loaded.
      await loadContinued(screen.desk.conversation(target))
      await conversation.whenSent()
      // The agent must see a reply that the sign-in has made fail.
      const hasFailed = conversation.state.items.some(item => item.kind === 'message' && item.delivery === 'failed')
      if (hasFailed || !isWanted || screen.state.activeSession !== session) return
      const isTyping = document.activeElement?.matches('.composer textarea')
      const { drafts } = screen.desk
      drafts.setMode(target, drafts.get(session).isNote ? 'note' : 'reply')
      for (const mode of ['reply', 'note'] as const) moveField(drafts, conversation, target, mode)
      screen.follow(target)
      if (isTyping) screen.wantsFocus = 'any_field'
    }
    void follow()
    return () => {
      isWanted = false
    }
  }, [target])
  return null
}

/** The chat reaches the verified session a moment after it has left the anonymous one. */
async function loadContinued(target: Conversation): Promise<void> {
  for (let polls = 0; polls < POLLS_MAX; polls++) {
    await target.refresh()
    if (target.state.view && target.state.view.state !== 'closed') return
    await new Promise(resolve => setTimeout(resolve, POLL_MS))
  }
}
