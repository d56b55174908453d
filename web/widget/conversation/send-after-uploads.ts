import type { ChatActions } from '../../protocol/actions.ts'

/**
 * Sends the draft when its uploads have finished, for a visitor who pressed Send and then left the composer.
 * The draft stays unsent if an upload fails, or if its text or files change first.
 */
export function sendAfterUploads(chat: ChatActions, replyTo: number | undefined): void {
  const uploads = () => chat.state.uploads.filter(upload => upload.state !== 'failed')
  const files = () => uploads().map(({ key }) => key)
  const snapshot = () => JSON.stringify([chat.state.draft, files()])
  const approved = snapshot()
  const check = () => {
    const isUnchanged = snapshot() === approved
    if (isUnchanged && uploads().some(upload => upload.state !== 'done')) return
    stop()
    if (isUnchanged) chat.send(chat.state.draft.trim(), { files: files(), ...(replyTo && { replyTo }) })
  }
  const stop = chat.subscribe(check)
  check()
}
