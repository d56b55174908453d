// Formats times and durations compactly, for lists.

import type { ConsoleTranslator } from '../ui/console-words.ts'
import { dayNumber, timeFormats } from '../ui/times.ts'

type Unit = 'minute' | 'hour' | 'day'

/** Formatters are cached, because they are slow to create. */
const formats = new Map<string, Intl.NumberFormat>()

function formatUnit(count: number, unit: Unit, locale: string): string {
  const key = `${locale} ${unit}`
  let format = formats.get(key)
  if (!format) {
    format = new Intl.NumberFormat(locale, { style: 'unit', unit, unitDisplay: 'short' })
    formats.set(key, format)
  }
  return format.format(count)
}

/** Formats a past time: `now`, `4 min`, `13:47`, `12 Nov`. */
export function formatTimestamp(at: number, now: number, t: ConsoleTranslator): string {
  const minutes = Math.floor((now - at) / 60_000)
  if (minutes < 1) return t('now')
  if (minutes < 60) return formatUnit(minutes, 'minute', t.locale)
  return dayNumber(at) === dayNumber(now)
    ? timeFormats(t.locale).clock(at)
    : timeFormats(t.locale).ago(at, t('now'), now)
}

/** Formats a waiting time: `4 min`, `2 hr`. */
export function formatWait(since: number, now: number, t: ConsoleTranslator): string {
  const minutes = Math.max(0, Math.floor((now - since) / 60_000))
  if (minutes < 1) return t('inbox.under_a_minute')
  if (minutes < 60) return formatUnit(minutes, 'minute', t.locale)
  const unit = minutes < 1440 ? 'hour' : 'day'
  const count = Math.floor(minutes / (unit === 'hour' ? 60 : 1440))
  return formatUnit(count, unit, t.locale)
}

/** The time until a response target, or since it passed: `4 min left`, `2 hr overdue`. */
export function formatSla(due: number, now: number, t: ConsoleTranslator): string {
  const distance = Math.abs(due - now)
  const time = distance < 60_000 ? `<${formatUnit(1, 'minute', t.locale)}` : formatWait(0, distance, t)
  return t(now > due ? 'sla.overdue' : 'sla.time_left', { time })
}

/** Formats a future time: `14:00`, `tomorrow 09:00`, `12 January 09:00`. */
export function formatFutureTime(at: number, t: ConsoleTranslator, now = Date.now()): string {
  const { clock, day } = timeFormats(t.locale)
  return dayNumber(at) === dayNumber(now) ? clock(at) : `${day(at, now)} ${clock(at)}`
}
