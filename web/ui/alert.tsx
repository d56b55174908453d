import type { ComponentChildren } from 'preact'
import { warn } from './action-icons.ts'
import { Icon } from './icon.tsx'

interface AlertProps {
  /** Describes the error and the next step. Null if there is no error. */
  text: string | null
  /** The node's error detail, in English. */
  detail?: string | undefined
  /** Actions that the user can take. */
  children?: ComponentChildren
}

/** An error message. The live region is always rendered, so that screen readers announce an error when it appears. */
export function Alert({ text, detail, children }: AlertProps) {
  return (
    <div role="alert">
      {text && (
        <p class="alert">
          <Icon path={warn} size={16} />
          <span>
            {text}
            {detail && (
              <span class="error-detail" lang="en" dir="auto">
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
