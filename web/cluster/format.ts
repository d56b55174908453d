// Formats lists, times and sizes for the user's locale.
import type { ClusterTranslator } from './words.ts'

const formatters = new Map<string, unknown>()

/** Formatters are slow to create, and the page renders every second. */
function cachedFormat<Format>(t: ClusterTranslator, name: string, create: (locale: string) => Format): Format {
  const key = `${t.locale} ${name}`
  if (!formatters.has(key)) formatters.set(key, create(t.locale))
  return formatters.get(key) as Format
}

/** `g1, g2 and g3` */
export const joinWithAnd = (t: ClusterTranslator, items: readonly string[]) =>
  cachedFormat(t, 'all', locale => new Intl.ListFormat(locale)).format(items)

/** `n1, n2 or n3` */
export const joinWithOr = (t: ClusterTranslator, items: readonly string[]) =>
  cachedFormat(t, 'either', locale => new Intl.ListFormat(locale, { type: 'disjunction' })).format(items)

/** Joins sentences. The Chinese texts have no final period, so one is added between them. */
export const joinSentences = (t: ClusterTranslator, parts: readonly string[]) =>
  parts.filter(Boolean).join(t.language === 'zh-CN' ? '。' : ' ')

const formatDecimal = (t: ClusterTranslator, value: number, digits: number) =>
  cachedFormat(t, `${digits}`, locale => new Intl.NumberFormat(locale, { maximumFractionDigits: digits })).format(value)

/** `47 ms`, `3.2 s`, `1 min 28 s`, `2 h 1 min` */
export function formatSpan(t: ClusterTranslator, ms: number): string {
  if (ms < 1000) return `${formatDecimal(t, ms, ms < 10 ? 1 : 0)} ms`
  if (ms < 60_000) return `${formatDecimal(t, ms / 1000, 1)} s`
  const minutes = Math.floor(ms / 60_000)
  if (minutes < 60) return `${minutes} min ${Math.floor(ms / 1000) % 60} s`
  return `${Math.floor(minutes / 60)} h ${minutes % 60} min`
}

/** `0:05`, `1:28`, `2:01:28` */
export function formatDuration(ms: number): string {
  const total = Math.floor(Math.max(0, ms) / 1000)
  const parts = [Math.floor(total / 3600), Math.floor(total / 60) % 60, total % 60]
  const [hours = 0, minutes = 0, seconds = 0] = parts
  const pad = (value: number) => String(value).padStart(2, '0')
  return hours > 0 ? `${hours}:${pad(minutes)}:${pad(seconds)}` : `${minutes}:${pad(seconds)}`
}

/** `41 GB` */
export function formatBytes(t: ClusterTranslator, count: number): string {
  const units = ['B', 'kB', 'MB', 'GB', 'TB']
  const step = Math.min(units.length - 1, Math.max(0, Math.floor(Math.log10(Math.max(count, 1)) / 3)))
  const value = count / 1000 ** step
  return `${formatDecimal(t, value, value < 10 && step > 0 ? 1 : 0)} ${units[step]}`
}

export const formatNumber = (t: ClusterTranslator, value: number) =>
  formatDecimal(t, value, value < 1 ? 2 : value < 10 ? 1 : 0)

/** `14:03:12` */
export const formatTime = (t: ClusterTranslator, time_ms: number) =>
  cachedFormat(t, 'clock', locale => new Intl.DateTimeFormat(locale, { timeStyle: 'medium' })).format(time_ms)

/** `14:03` */
export const formatShortTime = (t: ClusterTranslator, time_ms: number) =>
  cachedFormat(t, 'minute', locale => new Intl.DateTimeFormat(locale, { timeStyle: 'short' })).format(time_ms)

/** `12 Jan 2027` */
export const formatDate = (t: ClusterTranslator, time_ms: number) =>
  cachedFormat(t, 'day', locale => new Intl.DateTimeFormat(locale, { dateStyle: 'medium' })).format(time_ms)
