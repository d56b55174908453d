import { peopleFrom } from '../../api/people.ts'
import type { SiteResponse } from '../../api/schemas.ts'
import { Warnings } from '../../ui/warning.tsx'
import { type Desk, seatOf } from '../people/people-data.ts'
import { useResource } from '../site/use-site.ts'
import { useWords } from '../words.ts'

const NAMES_MAX = 5

/** Names the agents who get no unmatched conversations, because those go to teams that they are not in. */
export function FallbackWarning() {
  const t = useWords()
  const desk = useResource<Desk>('desk').value
  const agents = useResource<SiteResponse<'Agents'>>('agents').value?.agents ?? []
  const teams = desk?.teams.filter(({ shares }) => shares) ?? []
  const outside = peopleFrom(agents, undefined).filter(
    ({ agent, role, suspended }) =>
      role !== 'viewer' && !suspended && !teams.some(({ team }) => seatOf(desk, agent).teams.includes(team)),
  )
  const more = outside.length > NAMES_MAX ? ` +${outside.length - NAMES_MAX}` : ''
  const names =
    outside
      .slice(0, NAMES_MAX)
      .map(({ name }) => name)
      .join(', ') + more
  return <Warnings texts={teams.length > 0 && names ? [t('routing.outside_fallback', { names })] : []} />
}
