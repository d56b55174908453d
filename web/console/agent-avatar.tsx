import type { ComponentProps } from 'preact'
import { Avatar } from '../ui/avatar.tsx'
import { personName } from '../ui/names.ts'
import { useDesk } from './use-screen.ts'

/** An agent's photo, or their initials. */
export function AgentAvatar({
  agent,
  size,
}: {
  agent: string | null
  size: NonNullable<ComponentProps<typeof Avatar>['size']>
}) {
  const { people } = useDesk()
  const picture = people.find(each => each.agent === agent)?.picture ?? null
  return <Avatar name={personName(people, agent)} id={agent ?? ''} picture={picture} size={size} />
}
