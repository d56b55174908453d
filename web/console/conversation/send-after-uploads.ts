import type { Conversation } from '../desk/conversation.ts'
import type { Drafts, Mode } from '../desk/drafts.ts'

/**
 * Calls `send` when a draft's uploads have finished, for an agent who pressed Send and then left the conversation.
 * The draft stays unsent if an upload fails, or if its text, files, recipients or assignee change first.
 */
export function sendAfterUploads(conversation: Conversation, drafts: Drafts, mode: Mode, send: () => void): void {
  const uploads = () => conversation.state.uploads[mode].filter(upload => !upload.failure)
  const snapshot = () => {
    const { [mode]: text, envelope, audience } = drafts.get(conversation.session)
    const { view } = conversation.state
    return JSON.stringify([text, envelope, audience, view?.state, view?.agent, uploads().map(({ key }) => key)])
  }
  const approved = snapshot()
  const stop = conversation.subscribe(() => {
    const isUnchanged = snapshot() === approved
    if (isUnchanged && uploads().some(upload => upload.state !== 'done')) return
    stop()
    if (isUnchanged) send()
  })
}
