// Formats dates and times for a locale.
import { createCache } from './cache.ts'

export interface TimeFormats {
  /** Formats a time, such as `14:05`. */
  clock(at: number): string
  /** Formats a day for use in a sentence: `today`, `yesterday`, `Monday` or `12 January`. */
  day(at: number, now?: number): string
  /** Formats a past time briefly: `now`, `5 min ago`, `14:05`, `yesterday` or `12 Jan`. */
  ago(at: number, justNow: string, now?: number): string
}

const cache = new Map<string, TimeFormats>()

export function timeFormats(locale: string): TimeFormats {
  const cached = cache.get(locale)
  if (cached) return cached
  const format = (options: Intl.DateTimeFormatOptions) => createCache(() => new Intl.DateTimeFormat(locale, options))
  const clock = format({ hour: 'numeric', minute: '2-digit' })
  const weekday = format({ weekday: 'long' })
  const date = format({ day: 'numeric', month: 'long' })
  const shortDate = format({ day: 'numeric', month: 'short' })
  const days = createCache(() => new Intl.RelativeTimeFormat(locale, { numeric: 'auto' }))
  const minutes = createCache(() => new Intl.RelativeTimeFormat(locale, { style: 'short' }))

  const formats: TimeFormats = {
    clock: at => clock().format(at),
    day(at, now = Date.now()) {
      const dayOffset = dayNumber(at) - dayNumber(now)
      if (Math.abs(dayOffset) <= 1) return days().format(dayOffset, 'day')
      return dayOffset > 0 && dayOffset < 7 ? weekday().format(at) : date().format(at)
    },
    ago(at, justNow, now = Date.now()) {
      const minutesAgo = Math.floor((now - at) / 60_000)
      if (minutesAgo < 1) return justNow
      if (minutesAgo < 60) return minutes().format(-minutesAgo, 'minute')
      const dayOffset = dayNumber(at) - dayNumber(now)
      if (dayOffset === 0) return clock().format(at)
      return dayOffset === -1 ? days().format(dayOffset, 'day') : shortDate().format(at)
    },
  }
  cache.set(locale, formats)
  return formats
}

/** Numbers days by the user's local calendar, so that local midnight and daylight saving time are respected. */
export function dayNumber(at: number): number {
  const date = new Date(at)
  return Date.UTC(date.getFullYear(), date.getMonth(), date.getDate()) / 86_400_000
}
