import type { ComponentChildren } from 'preact'
import { type ConsoleKey, useWords } from './console-words.ts'

/** Shows the keyboard shortcuts of a picker. */
export function KeyboardHints({
  enter = 'palette.key_select',
  children,
}: {
  enter?: ConsoleKey
  children?: ComponentChildren
}) {
  const t = useWords()
  return (
    <p class="keyboard-hints" aria-hidden="true">
      <span>
        <kbd>↑</kbd>
        <kbd>↓</kbd>
        {t('composer.key_navigate')}
      </span>
      <span>
        <kbd>↵</kbd>
        {t(enter)}
      </span>
      {children}
    </p>
  )
}
