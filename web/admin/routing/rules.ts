// API types and helpers for routing rules and business hours.
import type { Override, SiteResponse, SiteSchema } from '../../api/schemas.ts'

export type Route = SiteSchema<'RouteView'>

export type TimeRange = SiteSchema<'StretchView'>

/** The schema has a plain string for `day`. */
export type Hours = Override<
  SiteResponse<'HoursView'>,
  { week: readonly Override<SiteSchema<'OpenOn'>, { day: Day }>[] }
>

export type Rules = Override<SiteResponse<'Rules'>, { routes: readonly Route[]; hours?: Hours | null }>

export const DAYS = ['mon', 'tue', 'wed', 'thu', 'fri', 'sat', 'sun'] as const
export type Day = (typeof DAYS)[number]

/** The localized name of a weekday. January 4, 2021 was a Monday. */
export const dayName = (day: Day, locale: string, weekday: 'short' | 'long' = 'short') =>
  new Intl.DateTimeFormat(locale, { weekday, timeZone: 'UTC' }).format(Date.UTC(2021, 0, 4 + DAYS.indexOf(day)))

const hoursOn = ({ week }: Hours, day: Day) =>
  week.filter(each => each.day === day).map(({ from, to }) => ({ from, to }))

/** Groups consecutive days that have the same hours. */
export function weekOf(hours: Hours): { first: Day; last: Day; open: readonly TimeRange[] }[] {
  const groups: { first: Day; last: Day; open: readonly TimeRange[] }[] = []
  for (const day of DAYS) {
    const open = hoursOn(hours, day)
    const previous = groups.at(-1)
    if (previous && JSON.stringify(previous.open) === JSON.stringify(open)) previous.last = day
    else groups.push({ first: day, last: day, open })
  }
  return groups
}

/** Converts a time to a fraction of the day: `06:00` is 0.25. */
export function fractionOfDay(time: string): number {
  const [hours = 0, minutes = 0] = time.split(':').map(Number)
  return (hours * 60 + minutes) / 1440
}

/** Time inputs do not accept 24:00, so they show the end of a day as 00:00. */
export const parseEndTime = (time: string) => (time === '00:00' ? '24:00' : time)
export const formatEndTime = (time: string) => (time === '24:00' ? '00:00' : time)
