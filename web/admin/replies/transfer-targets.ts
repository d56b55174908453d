import { peopleFrom } from '../../api/people.ts'
import type { SiteResponse } from '../../api/schemas.ts'
import type { Desk } from '../people/people-data.ts'
import { useResource } from '../site/use-site.ts'
import { isAgent } from './step.ts'

/** The names of those who can receive a conversation, by ID. A list is undefined until it has loaded. */
export interface TransferTargets {
  teams: ReadonlyMap<string, string> | undefined
  agents: ReadonlyMap<string, string> | undefined
}

export function useTransferTargets(): TransferTargets {
  const teams = useResource<Desk>('desk').value?.teams
  const agents = useResource<SiteResponse<'Agents'>>('agents').value?.agents
  const assignable = peopleFrom(agents ?? [], undefined).filter(
    ({ role, suspended }) => role !== 'viewer' && !suspended,
  )
  return {
    teams: teams && new Map(teams.map(({ team, name }) => [team, name])),
    agents: agents && new Map(assignable.map(({ agent, name }) => [agent, name])),
  }
}

/** The list that a team's or an agent's ID belongs in. */
export const targetsFor = (targets: TransferTargets, id: string) => (isAgent(id) ? targets.agents : targets.teams)
