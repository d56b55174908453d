// The time range of a report, in whole days of the site's calendar.
import { DAY_MS, fromWallTime, toWallTime, wallMidnight } from '../../ui/site-days.ts'

export const PRESETS = ['today', 'yesterday', '7', '30', '90'] as const
export type Preset = (typeof PRESETS)[number]

/** The first and the last day, both included, as `YYYY-MM-DD`. */
export interface DateRange {
  first: string
  last: string
}

export interface Period {
  from: number
  /** Exclusive, and never in the future. */
  to: number
  days: number
  /** The preceding period, for comparison. It has the same number of days and ends at the same time of day. */
  previous: { from: number; to: number }
}

/** The server's limits are 400 days, 100 days with a dimension, and 1,000 hours. Rounding can lengthen a range. */
export const DAYS_MAX = 399
export const DAYS_MAX_BY_DIMENSION = 99
export const DAYS_MAX_BY_HOUR = 31

const dateOf = (wall: number) => new Date(wall).toISOString().slice(0, 10)
const startOf = (date: string) => Date.parse(`${date}T00:00Z`)

export function rangeOf(preset: Preset, now: number, zone: string): DateRange {
  const last = wallMidnight(now, zone) - (preset === 'yesterday' ? DAY_MS : 0)
  return { first: dateOf(last - ((Number(preset) || 1) - 1) * DAY_MS), last: dateOf(last) }
}

/** Returns null if the range is incomplete, reversed, in the future or too long. */
export function periodOf({ first, last }: DateRange, now: number, zone: string): Period | null {
  const start = startOf(first)
  const end = Math.min(startOf(last), wallMidnight(now, zone)) + DAY_MS
  const days = (end - start) / DAY_MS
  if (!(days >= 1 && days <= DAYS_MAX && start > 0)) return null
  const to = Math.min(fromWallTime(end, zone), now)
  const earlier = (wall: number) => fromWallTime(wall - days * DAY_MS, zone)
  const previous = { from: earlier(start), to: earlier(Math.min(end, toWallTime(now, zone))) }
  return { from: fromWallTime(start, zone), to, days, previous }
}

/**
 * The times for exporting conversations, which are selected by their last activity. `to` is the end of the last day,
 * so neither a new message nor a browser's slow clock drops a row.
 */
export function wholeDaysOf(choice: Preset | DateRange, now: number, zone: string): { from: number; to: number } {
  const { first, last } = typeof choice === 'string' ? rangeOf(choice, now, zone) : choice
  return { from: fromWallTime(startOf(first), zone), to: fromWallTime(startOf(last) + DAY_MS, zone) }
}
