// API types and helpers for teammates, their seats and their teams.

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

/** Returns all teammates, with the names that other teammates see. */
export function useNames() {
  const agents = useResource<SiteResponse<'Agents'>>('agents').value?.agents ?? []
  return peopleFrom(agents, undefined)
}

/** The URL where an invited teammate chooses a password. The page needs the site's name to offer single sign-on. */
export const passwordLinkUrl = (site: Site, link: string) =>
  `${site.api.nodes[0]}console/?site=${encodeURIComponent(site.account.site)}#${link}`

/** Splits a list at commas, semicolons and line breaks. Trims the items, and drops empty and repeated ones. */
export const parseList = (text: string): string[] => [
  ...new Set(
    text
      .split(/[,，、;；\n]/)
      .map(word => word.trim())
      .filter(Boolean),
  ),
]
