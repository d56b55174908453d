// Dates and times as a reader of a locale writes them.
import { createCache } from './cache.ts'

export interface TimeFormats {
  /** `14:05` */
  clock(at: number): string
  /** `today`, `yesterday`, `Monday`, `12 January`: a day as it stands in a sentence. */
  day(at: number, now?: number): string
  /** When something was last said, in one word: `now`, `5 min ago`, `14:05`, `yesterday`, `12 Jan`. */
  ago(at: number, justNow: string, now?: number): string
}

const made = new Map<string, TimeFormats>()

export function timeFormats(locale: string): TimeFormats {
  const known = made.get(locale)
  if (known) return known
  const format = (options: Intl.DateTimeFormatOptions) => createCache(() => new Intl.DateTimeFormat(locale, options))
  const clock = format({ hour: 'numeric', minute: '2-digit' })
  const weekday = format({ weekday: 'long' })
  const date = format({ day: 'numeric', month: 'long' })
  const shortDate = format({ day: 'numeric', month: 'short' })
  const days = createCache(() => new Intl.RelativeTimeFormat(locale, { numeric: 'auto' }))
  const minutes = createCache(() => new Intl.RelativeTimeFormat(locale, { style: 'short' }))

  const fresh: TimeFormats = {
    clock: at => clock().format(at),
    day(at, now = Date.now()) {
      const away = dayNumber(at) - dayNumber(now)
      if (Math.abs(away) <= 1) return days().format(away, 'day')
      return away > 0 && away < 7 ? weekday().format(at) : date().format(at)
    },
    ago(at, justNow, now = Date.now()) {
      const past = Math.floor((now - at) / 60_000)
      if (past < 1) return justNow
      if (past < 60) return minutes().format(-past, 'minute')
      const away = dayNumber(at) - dayNumber(now)
      if (away === 0) return clock().format(at)
      return away === -1 ? days().format(away, 'day') : shortDate().format(at)
    },
  }
  made.set(locale, fresh)
  return fresh
}

/** Counts days by the reader's calendar: midnight and changes of the clock are where the reader has them. */
export function dayNumber(at: number): number {
  const date = new Date(at)
  return Date.UTC(date.getFullYear(), date.getMonth(), date.getDate()) / 86_400_000
}
