// People, their seats and their teams, as the API has them.

import { CAPACITY_MAX, peopleFrom } from '../../api/people.ts'
import type { SiteResponse } from '../../api/schemas.ts'
import type { Role } from '../../api/types.ts'
import type { Site } from '../site/site.ts'
import { useResource } from '../site/use-site.ts'

export type TeamSettings = SiteResponse<'TeamView'>

export type SeatSettings = SiteResponse<'SeatView', 'agent' | 'capacity' | 'teams' | 'skills' | 'channels'>

export type Desk = SiteResponse<'DeskView', 'teams' | 'seats' | 'queued'>

export const ROLES: readonly Role[] = ['viewer', 'agent', 'supervisor', 'admin', 'owner']
export const rankOf = (role: Role) => ROLES.indexOf(role)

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
  const agents = useResource<SiteResponse<'Agents'>>('agents').value?.agents ?? []
  return peopleFrom(agents, undefined)
}

/** Where an invited colleague chooses a password. The page needs the site's name to offer single sign-on. */
export const passwordLinkUrl = (site: Site, link: string) =>
  `${site.api.nodes[0]}console/?site=${encodeURIComponent(site.account.site)}#${link}`

/** Words that somebody wrote with commas, spaces of any kind around them, or lines between them. */
export const parseList = (text: string): string[] => [
  ...new Set(
    text
      .split(/[,，、;；\n]/)
      .map(word => word.trim())
      .filter(Boolean),
  ),
]
