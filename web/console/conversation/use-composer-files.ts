import type { RefObject } from 'preact'
import { useLayoutEffect } from 'preact/hooks'
import { type Files, useFiles } from '../../ui/use-files.ts'
import type { Conversation } from '../desk/conversation.ts'
import type { Mode } from '../desk/drafts.ts'
import { useScreen } from '../use-screen.ts'
import type { ComposerState } from './use-composer-state.ts'

/** Manages the files of the field that is shown. They can be dropped anywhere on the conversation pane. */
export function useComposerFiles(
  conversation: Conversation,
  composer: ComposerState,
  field: RefObject<HTMLTextAreaElement | null>,
): Files {
  const { drafts } = useScreen().desk
  // A file keeps the mode in which the agent opened the picker, even if the field changes while the picker is open.
  const uploader = (mode: Mode) => ({
    upload(file: File) {
      if (mode === 'note') drafts.setMode(conversation.session, 'note')
      return conversation.upload(mode, file)
    },
  })
  const reply = useFiles(uploader('reply'), conversation.state.uploads.reply, composer.acceptFiles)
  const note = useFiles(uploader('note'), conversation.state.uploads.note, composer.acceptFiles)
  const files = composer.field === 'note' ? note : reply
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
