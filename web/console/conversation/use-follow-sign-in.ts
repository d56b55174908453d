import { useEffect, useRef } from 'preact/hooks'
import type { Conversation } from '../desk/conversation.ts'
import { useScreen } from '../use-screen.ts'

/** Moves the agent and their draft to the session in which the open chat continues after its visitor signs in. */
export function useFollowSignIn(conversation: Conversation, isDialogOpen: boolean): void {
  const screen = useScreen()
  const { session, view } = conversation.state
  const wasOpen = useRef(false)
  wasOpen.current ||= view !== null && view.state !== 'closed'
  const target = wasOpen.current && conversation.isClosedByMerge && !isDialogOpen ? view?.merged_into : null
  useEffect(() => {
    if (!target) return
    const { desk } = screen
    let isWanted = true
    const follow = async () => {
      // The composer chooses its field and takes the focus when it first appears, so the chat must have loaded.
      await desk.conversation(target).refresh()
      await conversation.whenSent()
      // The agent must see a reply that the sign-in has made fail.
      const hasFailed = conversation.state.items.some(item => item.kind === 'message' && item.delivery === 'failed')
      if (hasFailed || !isWanted || screen.state.activeSession !== session) return
      const { drafts } = desk
      const moved = drafts.get(session)
      const own = drafts.get(target)
      for (const [mode, names] of [
        ['reply', 'fileNames'],
        ['note', 'noteFileNames'],
      ] as const) {
        drafts.setText(target, mode, [own[mode], moved[mode]].filter(Boolean).join('\n\n'))
        // An upload belongs to its session, so the composer asks for these files again.
        drafts.setFileNames(target, mode, [...own[names], ...moved[names]])
        for (const { key } of conversation.state.uploads[mode]) conversation.cancelUpload(key)
        drafts.setText(session, mode, '')
        drafts.setFileNames(session, mode, [])
      }
      drafts.setMode(target, moved.isNote ? 'note' : 'reply')
      const isTyping = document.activeElement?.matches('.composer textarea')
      screen.select(target)
      if (isTyping) screen.wantsFocus = 'any_field'
    }
    void follow()
    return () => {
      isWanted = false
    }
  }, [target])
}
