import { expect, it } from 'vitest'
import { type Account, brokenMailboxes } from './broken-mailboxes.ts'

it('reports only mailboxes that are on and have failed lately', () => {
  const failing: Account = { name: 'a', display_name: '', platform: 'email', on: true, error: { at_ms: 0, detail: '' } }
  const others = [{ on: false }, { platform: 'wechat' }, { error: null }] as const
  expect(brokenMailboxes([failing, ...others.map(each => ({ ...failing, ...each }))], 60_000)).toEqual([failing])
  expect(brokenMailboxes([failing], 3_600_000)).toEqual([])
})
