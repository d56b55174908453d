import { expect, it } from 'vitest'
import { adminSystemsEn } from '../../ui/words/admin-systems-en.ts'
import { createTranslator } from '../../ui/words.ts'
import type { AdminTranslator } from '../words.ts'
import { axisTicks, formatDuration, periodOf } from './report.ts'

const say = createTranslator(adminSystemsEn, 'en', 'en-GB') as unknown as AdminTranslator

it('durations are shown with their units', () => {
  expect([null, 38_000, 130_000, 3_720_000, 172_800_000].map(ms => formatDuration(ms, say))).toEqual([
    '–',
    '38 s',
    '2 min 10 s',
    '1 h 2 min',
    '2 days',
  ])
})

it('a week is today and the six days before', () => {
  const now = new Date(2026, 4, 14, 15, 30).getTime()
  const { from, before } = periodOf(7, now)
  expect(new Date(from)).toEqual(new Date(2026, 4, 8))
  expect(from - before).toBe(now - from)
})

it('scales have round steps', () => {
  expect(axisTicks(231)).toEqual([0, 100, 200])
  expect(axisTicks(0)).toEqual([0])
  expect(axisTicks(7)).toEqual([0, 5])
  expect(axisTicks(171_000, true)).toEqual([0, 60_000, 120_000])
})
