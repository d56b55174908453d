import type { RefObject } from 'preact'
import { useLayoutEffect, useRef } from 'preact/hooks'
import { useScreen } from '../use-screen.ts'
import type { ComposerAssist } from './use-composer-assist.ts'
import type { ComposerState } from './use-composer-state.ts'

/** Lets shortcuts, menus and the list reach the composer, and keeps the focus in it when its field is replaced. */
export function useComposerFocus(
  writing: ComposerState,
  assist: ComposerAssist,
  field: RefObject<HTMLTextAreaElement | null>,
): void {
  const screen = useScreen()
  const hadFocus = useRef(false)
  // Read while rendering, because the old field is gone when effects run.
  hadFocus.current = field.current !== null && document.activeElement === field.current
  useLayoutEffect(() => {
    if (hadFocus.current || (screen.wantsFocus && writing.canReply)) field.current?.focus()
    screen.wantsFocus = false
  }, [writing.field])

  // A menu gives the focus back to its button first.
  const focusLater = () => setTimeout(() => field.current?.focus())
  useLayoutEffect(() => {
    screen.writing = {
      focus(mode) {
        if (mode === 'note' || (mode && mode !== writing.mode)) writing.setMode(mode)
        // At once: the next key is a letter already, and must not be taken for a command.
        field.current?.focus()
      },
      answer(item) {
        writing.aim({ kind: 'answer', item })
        focusLater()
      },
      edit(item) {
        writing.aim({ kind: 'edit', item })
        focusLater()
      },
      canAssist: assist.can,
      assist(task) {
        assist.run(task)
        focusLater()
      },
      acceptFiles: writing.acceptFiles,
    }
    return () => {
      screen.writing = null
    }
  })
}
