// The time range of a report, in whole days of the user's calendar.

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

const DAY_MS = 86_400_000
/** The server's limits are 400 days, 100 days with a dimension, and 1,000 hours. Rounding can lengthen a range. */
export const DAYS_MAX = 399
export const DAYS_MAX_BY_DIMENSION = 99
export const DAYS_MAX_BY_HOUR = 31

/** Adds calendar days, which can have 23 or 25 hours. */
function addDays(time: number, days: number): number {
  const date = new Date(time)
  return date.setDate(date.getDate() + days)
}

const dateOf = (time: number) => new Date(time - new Date(time).getTimezoneOffset() * 60_000).toISOString().slice(0, 10)
const startOf = (date: string) => new Date(`${date}T00:00`).getTime()

export function rangeOf(preset: Preset, now: number): DateRange {
  const last = preset === 'yesterday' ? addDays(now, -1) : now
  return { first: dateOf(addDays(last, 1 - (Number(preset) || 1))), last: dateOf(last) }
}

/** Returns null if the range is incomplete, reversed, in the future or too long. */
export function periodOf({ first, last }: DateRange, now: number): Period | null {
  const from = startOf(first)
  const end = Math.min(addDays(startOf(last), 1), addDays(startOf(dateOf(now)), 1))
  const days = Math.round((end - from) / DAY_MS)
  if (!(days >= 1 && days <= DAYS_MAX && from > 0)) return null
  const to = Math.min(end, now)
  return { from, to, days, previous: { from: addDays(from, -days), to: addDays(to, -days) } }
}
