// Finds the conversations behind a figure in a report.
import type { SiteResponse } from '../../api/schemas.ts'
import type { SiteApi } from '../../api/site-api.ts'
import { fromWallTime, wallMidnight } from '../../ui/site-days.ts'
import type { Query } from './report.ts'

/** The ID under which the server counts conversations without a team. */
export const NO_TEAM = 't0'

export type Subset = 'all' | 'resolved' | 'rated' | 'abandoned' | 'overdue'

export interface Figure {
  title: string
  subset: Subset
  /** The report's period, zone and filter. */
  query: Query
}

export type Line = SiteResponse<'InboxLine', 'session' | 'name' | 'text' | 'agent' | 'team' | 'at_ms' | 'score'>

export interface Found {
  lines: readonly Line[]
  next: string | null
  partial: boolean
}

const FILTERS: Record<Subset, Query> = {
  all: {},
  resolved: { state: 'closed' },
  rated: { rating_min: 1 },
  abandoned: { state: 'closed' },
  overdue: { sla: 'breached' },
}
const LINES_MIN = 25
const REQUESTS_MAX = 20

/** Reads the next part of the list. The server's pages can be short or empty before the end. */
export async function findLines(api: Pick<SiteApi, 'get'>, figure: Figure, after: string | null): Promise<Found> {
  const { subset, query } = figure
  const { to, zone, team, ...rest } = query
  // A report that includes today ends when it was opened, but its conversations go on.
  const hasEnded = Number(to) <= fromWallTime(wallMidnight(Date.now(), String(zone)), String(zone))
  const filter = { ...rest, ...FILTERS[subset], ...(hasEnded && { to }), ...(team && team !== NO_TEAM && { team }) }
  const matches = (line: Line) =>
    !(subset === 'abandoned' && line.agent) && (team !== NO_TEAM || (line.team ?? NO_TEAM) === NO_TEAM)
  const found = { lines: [] as Line[], next: after, partial: false }
  for (let count = 0; count < REQUESTS_MAX; count++) {
    const params = Object.entries({ ...filter, ...(found.next && { after: found.next }) })
    const page = await api.get<Found>(`inbox?${new URLSearchParams(params.map(([key, value]) => [key, `${value}`]))}`)
    found.lines.push(...page.lines.filter(matches))
    found.next = page.next
    found.partial ||= page.partial
    if (found.next === null || found.lines.length >= LINES_MIN) break
  }
  return found
}
