import { expect, it } from 'vitest'
import { siteZone, startOfDay } from './site-days.ts'

it.each([
  ['Pacific/Kiritimati', '2026-12-16T11:00Z', 0, '2026-12-16T10:00Z'],
  ['Pacific/Pago_Pago', '2026-12-16T10:00Z', 7, '2026-12-08T11:00Z'],
  ['Asia/Kathmandu', '2026-12-16T12:00Z', 0, '2026-12-15T18:15Z'],
  ['UTC', '2026-12-16T12:00Z', 0, '2026-12-16T00:00Z'],
  ['Europe/Berlin', '2026-03-30T12:00Z', 0, '2026-03-29T22:00Z'],
  ['Europe/Berlin', '2026-03-30T12:00Z', 1, '2026-03-28T23:00Z'],
  // Midnight is skipped, and then repeated.
  ['America/Havana', '2024-03-10T18:00Z', 0, '2024-03-10T05:00Z'],
  ['America/Havana', '2024-11-03T18:00Z', 0, '2024-11-03T04:00Z'],
])('in %s at %s, the day %i days ago starts at %s', (zone, now, days, start) => {
  expect(startOfDay(Date.parse(now), days, siteZone({ zone }))).toBe(Date.parse(start))
})

it("a site without a known zone uses the browser's", () => {
  const { timeZone } = Intl.DateTimeFormat().resolvedOptions()
  expect([siteZone(null), siteZone({ zone: 'Mars/Olympus' })]).toEqual([timeZone, timeZone])
})
