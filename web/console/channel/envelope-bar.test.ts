import { expect, it, vi } from 'vitest'
import { channelsEn } from '../../ui/words/channels-en.ts'
import { CopyCount, namedAddresses } from './envelope-bar.tsx'

vi.mock('./words.ts', () => ({ useChannelWords: () => (key: keyof typeof channelsEn) => channelsEn[key] }))

it.each([
  [[], [], undefined],
  [['kim'], [], 'Cc 1'],
  [['kim', 'noa'], ['gus'], 'Cc 2 · Bcc 1'],
])('a collapsed composer shows Cc %j and Bcc %j as %s', (cc, bcc, text) => {
  expect(CopyCount({ envelope: { to: ['dee'], cc, bcc } })?.props.children).toBe(text)
})

it('never hides a highlighted address behind a count', () => {
  expect(namedAddresses(['hal', 'kim', 'rival'], ['rival'])).toEqual(['hal', 'rival'])
})
