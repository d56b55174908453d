import { expect, it } from 'vitest'
import { visibilityFlags } from './visibility.ts'

it.each([
  ['bots', { public: false, agents_only: false }],
  ['public', { public: true, agents_only: false }],
  ['agents', { public: false, agents_only: true }],
] as const)('the visibility %s sends both flags, because an update keeps what it omits', (visibility, flags) => {
  expect(visibilityFlags(visibility)).toEqual(flags)
})
