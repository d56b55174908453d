// The API types for a site's metrics, and functions that format them.
import type { Override, SiteResponse } from '../../api/schemas.ts'
import { isPlatform } from '../../ui/channels.ts'
import type { AdminTranslator } from '../words.ts'

export type DurationStats = SiteResponse<'TimesView', 'count' | 'p50' | 'p90' | 'approximate'>

export type ReportMetrics = Override<
  SiteResponse<
    'RowView',
    | 'from'
    | 'to'
    | 'time'
    | 'agent'
    | 'team'
    | 'label'
    | 'channel'
    | 'mailbox'
    | 'name'
    | 'left'
    | 'labelled'
    | 'sla'
    | 'resolution'
    | 'opened'
    | 'closed'
    | 'abandoned'
    | 'first_response'
    | 'abandonment'
    | 'csat'
    | 'presence'
  >,
  {
    first_response: DurationStats
    abandonment: DurationStats
    resolution: DurationStats
    csat: SiteResponse<'CsatView', 'ratings' | 'satisfied'>
    presence: SiteResponse<'PresenceView', 'load_max'> | null
  }
>

export type Report = Override<SiteResponse<'ReportView', 'partial' | 'rows'>, { rows: readonly ReportMetrics[] }>

export type Query = Readonly<Record<string, string | number>>

export const reportPath = (query: Query, route = 'summary') =>
  `reports/${route}?${new URLSearchParams(Object.entries(query).map(([name, value]) => [name, String(value)]))}`

/** The share of good ratings, from 0 to 1. */
export const satisfaction = ({ csat }: ReportMetrics) => (csat.satisfied === null ? null : csat.satisfied / 100)

/** Counts the new live chats in a report by channel. Only their visitors can leave while waiting. */
export const countChats = (rows: readonly Pick<ReportMetrics, 'channel' | 'opened'>[]) =>
  rows.reduce((sum, { channel, opened }) => (channel && !isPlatform(channel) ? sum + opened : sum), 0)

/** Formats a duration as `38 s`, `2 min 10 s`, `1 h 2 min` or `2 days`. */
export function formatDuration(ms: number | null, t: AdminTranslator): string {
  if (ms === null) return '–'
  const seconds = Math.round(ms / 1000)
  const minutes = Math.floor(seconds / 60)
  if (seconds < 60) return t('reports.seconds', { s: seconds })
  if (seconds < 3600) return t('reports.minutes', { min: minutes, s: seconds % 60 })
  if (seconds < 86_400) return t('reports.hours', { h: Math.floor(minutes / 60), min: minutes % 60 })
  return new Intl.NumberFormat(t.locale, { style: 'unit', unit: 'day' }).format(Math.round(seconds / 86_400))
}

/** Formats a median or a percentile. One that comes from coarse counts reads `about 38 s`. */
export function formatPercentile(ms: number | null, { approximate }: { approximate: boolean }, t: AdminTranslator) {
  const time = formatDuration(ms, t)
  return approximate && ms !== null ? t('reports.about', { time }) : time
}

/** `share` is from 0 to 1, or null if there is no data. */
export const formatPercent = (share: number | null, t: AdminTranslator, more: Intl.NumberFormatOptions = {}) =>
  share === null
    ? '–'
    : new Intl.NumberFormat(t.locale, {
        style: 'percent',
        maximumFractionDigits: share < 0.1 ? 1 : 0,
        ...more,
      }).format(share)

export const ratio = (part: number, whole: number) => (whole > 0 ? part / whole : null)

/** A share of the conversations that bots finished, so that open ones do not lower it. */
export function shareOfFinished(count: number, resolved: number, handedOff: number) {
  const finished = resolved + handedOff
  return ratio(Math.min(count, finished), finished)
}

/** Rounds up to 1, 2 or 5 times a power of ten. */
const roundNumber = (rough: number) => {
  const size = 10 ** Math.floor(Math.log10(rough))
  return [1, 2, 5, 10].map(each => each * size).find(each => each >= rough) ?? rough
}

const ROUND_SECONDS = [1, 5, 10, 30, 60, 120, 300, 600, 1800, 3600, 7200, 21_600, 86_400]
const roundTime = (rough: number) => (ROUND_SECONDS.find(each => each * 1000 >= rough) ?? 864_000) * 1000

/** Returns round tick values from 0 to `max`, in at most three steps. */
export function axisTicks(max: number, isTime = false): number[] {
  const rough = Math.max(max / 3, 1)
  const step = isTime ? roundTime(rough) : roundNumber(rough)
  return Array.from({ length: Math.floor(max / step) + 1 }, (_, index) => index * step)
}
