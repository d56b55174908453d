import { expect, it } from 'vitest'
import { type DisplayedEntry, keepOrder } from './keep-order.ts'

const entries = (...sessions: string[]): DisplayedEntry[] => sessions.map(session => ({ session, row: undefined }))
const shown = (rows: readonly DisplayedEntry[]) =>
  rows.map(({ session, isRemoved }) => session + (isRemoved ? '!' : '')).join(' ')

it('removed rows stay in place under the pointer, and new rows come last', () => {
  const first = keepOrder(entries('a', 'b', 'c'), entries('new', 'c', 'a'))
  expect(shown(first)).toBe('a b! c new')
  expect(shown(keepOrder(first, entries('a', 'b', 'new')))).toBe('a b c! new')
})

it('a list that only grew at its end is returned unchanged', () => {
  const next = entries('a', 'b', 'c')
  expect(keepOrder(entries('a', 'b'), next)).toBe(next)
})
