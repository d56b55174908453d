import type { ComponentChildren } from 'preact'
import { type ConsoleKey, useWords } from './console-words.ts'

/** Shows the keyboard shortcuts of a picker. */
export function KeyboardHints({ enter = 'find.do', children }: { enter?: ConsoleKey; children?: ComponentChildren }) {
  const t = useWords()
  return (
    <p class="keys-line" aria-hidden="true">
      <span>
        <kbd>↑</kbd>
        <kbd>↓</kbd>
        {t('write.choose')}
      </span>
      <span>
        <kbd>↵</kbd>
        {t(enter)}
      </span>
      {children}
    </p>
  )
}
