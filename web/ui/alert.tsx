import type { ComponentChildren } from 'preact'
import { warn } from './action-icons.ts'
import { Icon } from './icon.tsx'

interface AlertProps {
  /** What went wrong, and what to do next. Null: nothing did. */
  text: string | null
  /** What the node said of it, in English. */
  detail?: string | undefined
  /** What can be done at once. */
  children?: ComponentChildren
}

/** Read out as soon as something went wrong: its place is there before. */
export function Alert({ text, detail, children }: AlertProps) {
  return (
    <div role="alert">
      {text && (
        <p class="alarm">
          <Icon path={warn} size={16} />
          <span>
            {text}
            {detail && (
              <span class="told" lang="en" dir="auto">
                {detail}
              </span>
            )}
            {children}
          </span>
        </p>
      )}
    </div>
  )
}
