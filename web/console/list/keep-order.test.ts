import { expect, it } from 'vitest'
import { type DisplayedEntry, display, keepOrder, NOTHING_DISPLAYED } from './keep-order.ts'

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

it('the pointer freezes a list only after it has finished loading', () => {
  const first = display(NOTHING_DISPLAYED, { entries: entries('a', 'b'), isSettled: false }, true)
  const loaded = display(first, { entries: entries('chat', 'b', 'a'), isSettled: true }, true)
  expect(shown(loaded.entries)).toBe('chat b a')
  const assigned = display(loaded, { entries: entries('chat', 'b', 'a', 'new'), isSettled: false }, true)
  const later = display(assigned, { entries: entries('new', 'chat', 'b', 'a'), isSettled: true }, true)
  expect(shown(later.entries)).toBe('chat b a new')
})
