// People, their seats and their teams, as the API has them.

import { peopleFrom } from '../../api/people.ts'
import type { AgentView, Role } from '../../api/types.ts'
import type { Site } from '../site/site.ts'
import { useKnown } from '../site/use-site.ts'

export interface TeamSettings {
  team: string
  name: string
  /** Seconds in which somebody must accept; 0: they are not asked. */
  accept_s: number
  /** Also takes conversations of other teams that have nobody free. */
  helps: boolean
  /** Takes part in what no rule sends to a team. */
  shares: boolean
}

export interface SeatSettings {
  agent: string
  capacity: number
  teams: readonly string[]
  skills: readonly string[]
  channels: readonly { channel: string; capacity: number }[]
}

export interface Desk {
  teams: readonly TeamSettings[]
  seats: readonly (SeatSettings & { state: string; open: number })[]
  queued: number
}

export const ROLES: readonly Role[] = ['viewer', 'agent', 'supervisor', 'admin', 'owner']
export const rankOf = (role: Role) => ROLES.indexOf(role)

/** No limit that anybody reaches: what seats have that nobody has set. */
export const CAPACITY_MAX = 10_000

export const seatOf = (desk: Desk | null, agent: string): SeatSettings =>
  desk?.seats.find(seat => seat.agent === agent) ?? {
    agent,
    capacity: CAPACITY_MAX,
    teams: [],
    skills: [],
    channels: [],
  }

export const seatBody = ({ capacity, teams, skills, channels }: SeatSettings) => ({ capacity, teams, skills, channels })

/** Everybody under the names by which colleagues know them. */
export function useNames() {
  const agents = useKnown<{ agents: readonly AgentView[] }>('agents').value?.agents ?? []
  return peopleFrom(agents, undefined)
}

/** Where an invited colleague chooses a password. */
export const linkTo = (site: Site, link: string) => `${site.api.nodes[0]}console/#${link}`

/** Words that somebody wrote with commas, spaces of any kind around them, or lines between them. */
export const listOf = (text: string): string[] => [
  ...new Set(
    text
      .split(/[,，、;；\n]/)
      .map(word => word.trim())
      .filter(Boolean),
  ),
]
