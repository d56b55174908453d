import type { RefObject } from 'preact'
import { useLayoutEffect, useRef } from 'preact/hooks'
import { useScreen } from '../use-screen.ts'
import type { ComposerAssist } from './use-composer-assist.ts'
import type { ComposerState } from './use-composer-state.ts'

/** Lets shortcuts, menus and the list reach the composer, and keeps the focus in it when its field is replaced. */
export function useComposerFocus(
  composer: ComposerState,
  assist: ComposerAssist,
  field: RefObject<HTMLTextAreaElement | null>,
): void {
  const screen = useScreen()
  const hadFocus = useRef(false)
  // Read while rendering, because the old field is gone when effects run.
  hadFocus.current = field.current !== null && document.activeElement === field.current
  useLayoutEffect(() => {
    const isWanted = screen.wantsFocus === 'any_field' || (screen.wantsFocus && composer.canReply)
    if (hadFocus.current || isWanted) field.current?.focus()
    screen.wantsFocus = false
  }, [composer.field])
  // With the focus in the field, the next keystroke may be meant for the team.
  useLayoutEffect(() => {
    if (composer.isNoteOutdated && !hadFocus.current) composer.setMode('reply')
  }, [composer.isNoteOutdated])

  // A menu gives the focus back to its button first.
  const focusLater = () => setTimeout(() => field.current?.focus())
  useLayoutEffect(() => {
    screen.composer = {
      focus(mode) {
        if (mode === 'note' || (mode && mode !== composer.mode)) composer.setMode(mode)
        // Focus synchronously, so that the next keystroke is text and does not trigger a shortcut.
        field.current?.focus()
      },
      quote(item, dropsCc) {
        composer.selectTarget({ kind: 'quote', item }, dropsCc)
        focusLater()
      },
      edit(item) {
        composer.selectTarget({ kind: 'edit', item })
        focusLater()
      },
      canAssist: assist.can,
      assist(task) {
        assist.run(task)
        focusLater()
      },
      acceptFiles: composer.acceptFiles,
    }
    return () => {
      screen.composer = null
    }
  })
}
