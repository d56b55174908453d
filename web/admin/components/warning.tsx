import type { ComponentChildren } from 'preact'
import { warn } from '../../ui/action-icons.ts'
import { Icon } from '../../ui/icon.tsx'

/** Points out that a setting does not have the effect that the user probably expects. */
export function Warning({ children }: { children: ComponentChildren }) {
  return (
    <p class="warning">
      <Icon path={warn} size={16} />
      <span>{children}</span>
    </p>
  )
}
