import { readFileSync } from 'node:fs'
import { expect, it } from 'vitest'
import { adminChannelsZhCN } from '../../ui/words/admin-channels-zh-CN.ts'
import { savedAccount } from '../testing/fake-channels.ts'
import { lastMessage, reasonKey } from './status-texts.ts'

it('translates every code that a node gives a left-out message', () => {
  const source = readFileSync(`${import.meta.dirname}/../../../extensions/channels/src/left_out.rs`, 'utf8')
  const variants =
    source
      .split('pub enum Reason {')[1]
      ?.split('}')[0]
      ?.match(/(?<=^ {4})\w+(?=,$)/gm) ?? []
  expect(variants).toContain('OwnAddress')
  for (const code of variants.map(name => name.replace(/\B[A-Z]/g, '_$&').toLowerCase())) {
    expect(reasonKey(code)).toBe(`left_out.${code}`)
    expect(adminChannelsZhCN[reasonKey(code)]).toMatch(/\p{Script=Han}/u)
  }
  expect(reasonKey('newer')).toBe('left_out.other')
})

it('waits for the first message only if none has arrived', () => {
  const left_out = [{ at_ms: 5, code: 'automatic', reason: '', session: null, seq: null }]
  const texts = [{}, { left_out }, { left_out, received_ms: 3 }].map(body => lastMessage(savedAccount('shop', body)))
  expect(texts).toEqual([
    { key: 'channel_account.waiting' },
    { key: 'channel_account.only_left_out', at_ms: 5 },
    { key: 'channel_account.received', at_ms: 3 },
  ])
})
