// API types and helpers for teammates, their seats and their teams.

import { peopleFrom } from '../../api/people.ts'
import type { SiteResponse } from '../../api/schemas.ts'
import type { AgentView, Role } from '../../api/types.ts'
import type { Site } from '../site/site.ts'
import { useResource } from '../site/use-site.ts'

export type TeamSettings = SiteResponse<'TeamView'>

export type SeatSettings = SiteResponse<'SeatView', 'agent' | 'capacity' | 'teams' | 'skills' | 'channels'>

export type Desk = SiteResponse<'DeskView', 'teams' | 'seats' | 'queued' | 'default_capacity'>

export const ROLES: readonly Role[] = ['viewer', 'agent', 'supervisor', 'admin', 'owner']
export const rankOf = (role: Role) => ROLES.indexOf(role)

/** Whether the user may set a teammate's address, create their password link and lower their role. */
export const canManage = (site: Site, { role, invited }: Pick<AgentView, 'role' | 'invited'>) =>
  rankOf(role) < rankOf(site.role) || (role === site.role && invited)

/** The capacity is known only once the desk has loaded. */
export const seatOf = (desk: Desk | null, agent: string): SeatSettings =>
  desk?.seats.find(seat => seat.agent === agent) ?? {
    agent,
    capacity: desk?.default_capacity ?? 0,
    teams: [],
    skills: [],
    channels: [],
  }

export const seatBody = ({ capacity, teams, skills, channels }: SeatSettings) => ({ capacity, teams, skills, channels })

/** The teams whose conversations stay in the queue, because no member can work and nobody takes overflow. */
export function unstaffedTeams(
  desk: { teams: readonly TeamSettings[]; seats: readonly SeatSettings[] } | null,
  people: readonly Pick<AgentView, 'agent' | 'role' | 'suspended'>[],
): TeamSettings[] {
  if (!desk) return []
  const absent = new Set(
    people.filter(({ role, suspended }) => suspended || role === 'viewer').map(({ agent }) => agent),
  )
  const hasMembers = ({ team }: TeamSettings) =>
    desk.seats.some(seat => seat.teams.includes(team) && !absent.has(seat.agent))
  if (desk.teams.some(team => team.helps && hasMembers(team))) return []
  return desk.teams.filter(team => !hasMembers(team))
}

const TEAM_IDS_SINCE_MS = Date.UTC(2026, 0, 1)

/**
 * Numbers a new team by the time in seconds. With the number of a removed team, it would inherit that team's rules,
 * chat links and reports.
 */
export function newTeamId(teams: readonly Pick<TeamSettings, 'team'>[], now_ms: number): string {
  const highest = Math.max(0, ...teams.map(({ team }) => Number(team.slice(1))))
  return `t${Math.max(highest + 1, Math.floor((now_ms - TEAM_IDS_SINCE_MS) / 1000))}`
}

/** Returns all teammates, with the names that other teammates see. Removed ones count as suspended. */
export function useNames() {
  const agents = useResource<SiteResponse<'Agents'>>('agents?include_removed=true').value?.agents ?? []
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
