import { expect, it } from 'vitest'
import { loadClusterTranslator } from '../words.ts'
import { describeSchedule } from './schedule.ts'

const t = await loadClusterTranslator('en-GB')
const chinese = await loadClusterTranslator('zh-CN')

it('names the local time of finalization, and that it ends rollback', () => {
  const upgrade = { next: 7, finalize_at_ms: new Date(2027, 0, 12, 14, 3).getTime() }
  expect(describeSchedule(upgrade, t)).toMatch(/on 12 Jan 2027 at 14:03\. .*can't roll back/)
  expect(describeSchedule(upgrade, chinese)).toMatch(/2027年1月12日 14:03.*无法回滚/)
})

it('names the setting that holds an upgrade', () => {
  expect(describeSchedule({ next: 7, finalize_at_ms: null }, t)).toContain('finalize_after_s')
})

it('says nothing without an upgrade to finalize, or if the node omits the time', () => {
  expect(describeSchedule({ next: null, finalize_at_ms: null }, t)).toBeNull()
  expect(describeSchedule({ next: 7 }, t)).toBeNull()
})
