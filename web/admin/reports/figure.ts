// Lists the conversations that a figure in a report counts.
import type { Override, SiteResponse } from '../../api/schemas.ts'
import type { SiteApi } from '../../api/site-api.ts'
import type { Query } from './report.ts'

/** The ID under which the server counts conversations without a team. */
export const NO_TEAM = 't0'

export type Metric =
  | 'opened'
  | 'closed'
  | 'abandoned'
  | 'left'
  | 'first_response'
  | 'resolution'
  | 'rated'
  | 'breached'
  | 'first_response_breached'
  | 'next_response_breached'
  | 'enrolled'
  | 'converted'
  | `bot_${'conversations' | 'answers' | 'resolved' | 'confirmed' | 'not_helped' | 'handed_off'}`

export interface Figure {
  title: string
  metric: Metric
  /** How many conversations the report counts. */
  count: number
  /** The report's period, zone and filter. */
  query: Query
}

type Entry = Override<
  SiteResponse<'DrilldownEntry'>,
  { line: SiteResponse<'InboxLine', 'session' | 'name' | 'email' | 'text'> | null }
>

export type Found = Override<SiteResponse<'DrilldownView'>, { entries: readonly Entry[] }>

const ENTRIES_MIN = 25
const REQUESTS_MAX = 20

/** Returns the list with its next part added. The server's pages can be short or empty before the end. */
export async function readMore(api: Pick<SiteApi, 'get'>, figure: Figure, before: Found | null): Promise<Found> {
  const entries: Entry[] = []
  let next = before?.next ?? null
  for (let count = 0; count < REQUESTS_MAX; count++) {
    const params = Object.entries({ ...figure.query, metric: figure.metric, ...(next && { after: next }) })
    const query = new URLSearchParams(params.map(([key, value]) => [key, `${value}`]))
    const page = await api.get<Found>(`reports/drilldown?${query}`)
    entries.push(...page.entries)
    next = page.next
    if (next === null || entries.length >= ENTRIES_MIN) break
  }
  return { entries: [...(before?.entries ?? []), ...entries], next }
}

/** How many of the counted conversations a complete list lacks, such as those from before an upgrade. */
export const countUnlisted = (figure: Figure, { entries, next }: Found) =>
  next === null ? Math.max(0, figure.count - entries.reduce((sum, entry) => sum + entry.count, 0)) : 0
