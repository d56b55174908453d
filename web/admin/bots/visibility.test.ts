import { expect, it } from 'vitest'
import { visibilityFlags } from './visibility.ts'

it.each([
  ['bots', { public: true }, { public: false }],
  ['public', {}, { public: true }],
  ['agents', { public: true }, { public: false, agents_only: true }],
  ['agents', { agents_only: true }, { public: false, agents_only: true }],
  ['bots', { agents_only: true }, { public: false, agents_only: false }],
  ['public', { agents_only: true }, { public: true, agents_only: false }],
] as const)('the visibility %s for %j sends only %j', (visibility, entry, flags) => {
  expect(visibilityFlags(visibility, [entry])).toEqual(flags)
})
