import type { ComponentChildren } from 'preact'
import { warn } from './action-icons.ts'
import { Icon } from './icon.tsx'

/** Points out that a setting does not have the effect that the user probably expects. */
export function Warning({ children }: { children: ComponentChildren }) {
  return (
    <p class="warning">
      <Icon path={warn} size={16} />
      <span>{children}</span>
    </p>
  )
}

/** The warnings of a field that is being edited. Screen readers announce new ones. */
export function Warnings({ texts }: { texts: readonly string[] }) {
  return (
    <div class="warnings" aria-live="polite">
      {texts.map((text, index) => (
        <Warning key={index}>{text}</Warning>
      ))}
    </div>
  )
}
