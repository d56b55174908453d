import { expect, it } from 'vitest'
import { adminSystemsEn } from '../../ui/words/admin-systems-en.ts'
import { createTranslator } from '../../ui/words.ts'
import type { AdminTranslator } from '../words.ts'
import { periodOf, rangeOf, wholeDaysOf } from './period.ts'
import { axisTicks, countChats, formatDuration, formatPercentile } from './report.ts'

const t = createTranslator(adminSystemsEn, 'en', 'en-GB') as unknown as AdminTranslator

it('durations are shown with their units', () => {
  expect([null, 38_000, 130_000, 3_720_000, 172_800_000].map(ms => formatDuration(ms, t))).toEqual([
    '–',
    '38 s',
    '2 min 10 s',
    '1 h 2 min',
    '2 days',
  ])
})

it('says "about" only for a percentile from coarse counts', () => {
  expect(formatPercentile(30_000, { approximate: false }, t)).toBe('30 s')
  expect(formatPercentile(26_000, { approximate: true }, t)).toBe('about 26 s')
  expect(formatPercentile(null, { approximate: true }, t)).toBe('–')
})

it('counts only live chats as conversations whose visitor can leave', () => {
  const opened = { web: 17, app: 3, email: 46, whatsapp: 2 } as const
  const rows = (['web', 'app', 'email', 'whatsapp'] as const).map(channel => ({ channel, opened: opened[channel] }))
  expect(countChats(rows)).toBe(20)
})

const zone = 'Pacific/Kiritimati'
const may = (day: number, hours = 0, minutes = 0) => Date.UTC(2026, 4, day, hours - 14, minutes)
const now = may(14, 9, 30)

it.each([
  ['today', { from: may(14), to: now, days: 1, previous: { from: may(13), to: may(13, 9, 30) } }],
  ['yesterday', { from: may(13), to: may(14), days: 1, previous: { from: may(12), to: may(13) } }],
  ['7', { from: may(8), to: now, days: 7, previous: { from: may(1), to: may(7, 9, 30) } }],
] as const)('the preset %s covers the site’s days up to now', (preset, period) => {
  expect(periodOf(rangeOf(preset, now, zone), now, zone)).toEqual(period)
})

it('a custom range includes its last day, and ends now at the latest', () => {
  expect(periodOf({ first: '2026-05-02', last: '2026-05-03' }, now, zone)).toMatchObject({
    from: may(2),
    to: may(4),
    days: 2,
  })
  expect(periodOf({ first: '2026-05-13', last: '2030-01-01' }, now, zone)).toMatchObject({ to: now, days: 2 })
})

it.each([
  ['', '2026-05-03'],
  ['2026-05-03', ''],
  ['2026-05-04', '2026-05-03'],
  ['2026-05-15', '2026-05-16'],
  ['2024-01-01', '2026-05-03'],
])('the range from "%s" to "%s" is invalid', (first, last) => {
  expect(periodOf({ first, last }, now, zone)).toBeNull()
})

it('axis ticks are round numbers', () => {
  expect(axisTicks(231)).toEqual([0, 100, 200])
  expect(axisTicks(0)).toEqual([0])
  expect(axisTicks(7)).toEqual([0, 5])
  expect(axisTicks(171_000, true)).toEqual([0, 60_000, 120_000])
})

it('exports conversations up to the end of the last day, however long the page has been open', () => {
  const at = (time: string) => Date.parse(`2026-05-${time}+08:00`)
  const times = (choice: Parameters<typeof wholeDaysOf>[0], time: string) =>
    wholeDaysOf(choice, at(time), 'Asia/Shanghai')
  expect(times('today', '14T10:00')).toEqual({ from: at('14T00:00'), to: at('15T00:00') })
  expect(times('7', '15T00:01')).toEqual({ from: at('09T00:00'), to: at('16T00:00') })
  expect(times({ first: '2026-05-02', last: '2026-05-03' }, '14T10:00')).toEqual({
    from: at('02T00:00'),
    to: at('04T00:00'),
  })
})
