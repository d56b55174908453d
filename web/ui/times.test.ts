import { expect, it } from 'vitest'
import { timeFormats } from './times.ts'

const now = new Date(2026, 0, 14, 12, 0).getTime()
const at = (day: number, hour: number, minute = 0) => new Date(2026, 0, day, hour, minute).getTime()

it('names days by calendar date, not by elapsed hours', () => {
  const { day } = timeFormats('en-GB')
  expect(
    [at(14, 23, 59), at(13, 23, 59), at(15, 0), at(16, 9), at(21, 9), at(10, 9)].map(time => day(time, now)),
  ).toEqual(['today', 'yesterday', 'tomorrow', 'Friday', '21 January', '10 January'])
  expect(timeFormats('zh-CN').day(at(15, 0), now)).toBe('明天')
})

it('shows minutes for up to an hour, then the time, then the day', () => {
  const { ago } = timeFormats('en-GB')
  expect(
    [now, now + 5000, at(14, 11, 55), at(14, 9, 5), at(13, 23), at(2, 9)].map(time => ago(time, 'now', now)),
  ).toEqual(['now', 'now', '5 min ago', '9:05', 'yesterday', '2 Jan'])
})
