import type { RefObject } from 'preact'
import { useLayoutEffect } from 'preact/hooks'
import { type Files, useFiles } from '../../ui/use-files.ts'
import type { Conversation } from '../desk/conversation.ts'
import type { Mode } from '../desk/drafts.ts'
import { useScreen } from '../use-screen.ts'
import type { ComposerState } from './use-composer-state.ts'

/** The files of the field that is shown. They can be dropped anywhere on the conversation pane. */
export function useComposerFiles(
  talk: Conversation,
  writing: ComposerState,
  field: RefObject<HTMLTextAreaElement | null>,
): Files {
  const { drafts } = useScreen().desk
  // A file keeps the mode in which the agent asked for it, even if the picker stays open while the field changes.
  const uploader = (mode: Mode) => ({
    upload(file: File) {
      if (mode === 'note') drafts.setMode(talk.session, 'note')
      return talk.upload(mode, file)
    },
  })
  const reply = useFiles(uploader('reply'), talk.state.uploads.reply, writing.acceptFiles)
  const note = useFiles(uploader('note'), talk.state.uploads.note, writing.acceptFiles)
  const files = writing.field === 'note' ? note : reply
  useLayoutEffect(() => {
    const pane = field.current?.closest('main')
    const listeners = new AbortController()
    const { signal } = listeners
    pane?.addEventListener('dragenter', files.drop.onDragEnter, { signal })
    pane?.addEventListener('dragleave', files.drop.onDragLeave, { signal })
    pane?.addEventListener('dragover', files.drop.onDragOver, { signal })
    pane?.addEventListener('drop', files.drop.onDrop, { signal })
    return () => listeners.abort()
  })
  return files
}
