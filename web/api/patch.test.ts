import { expect, it } from 'vitest'
import { replacing } from './patch.ts'

it('names each removed field, also in nested objects', () => {
  const stored = { name: 'Moss', color: '#000000', origins: ['a', 'b'], greeting: { en: 'Hi', de: 'Hallo' } }
  const next = { color: undefined, origins: ['b'], greeting: { en: 'Hello' }, corner: 'left' }
  expect(replacing(stored, next)).toEqual({ ...next, name: null, color: null, greeting: { en: 'Hello', de: null } })
})

it('sends a new item as it is', () => {
  expect(replacing(undefined, { when: { page: ['/'] } })).toEqual({ when: { page: ['/'] } })
})
