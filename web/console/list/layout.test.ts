import { expect, it } from 'vitest'
import { rowsOf } from './layout.ts'

const entriesOf = (...sessions: string[]) => sessions.map(session => ({ session, row: undefined }))
const source = {
  entries: entriesOf('chat', 'email'),
  total: 2,
  resolved: entriesOf('done'),
  undo: null,
  ticketsFrom: 1,
}

function namesOf(more: Partial<Parameters<typeof rowsOf>[0]>) {
  const rows = rowsOf({ ...source, ...more })
  const all = Array.from({ length: rows.count }, (_, at) => rows.at(at))
  for (const [at, row] of all.entries()) if (row.kind === 'entry') expect(rows.find(row.entry.session)).toBe(at)
  return all
    .map(row => (row.kind === 'entry' ? row.entry.session : row.kind === 'title' ? row.group : row.kind))
    .join(' ')
}

it('titles chats and tickets only if there are groups', () => {
  expect(namesOf({})).toBe('chats chat tickets email resolved done')
  expect(namesOf({ ticketsFrom: 0 })).toBe('tickets chat email resolved done')
  expect(namesOf({ ticketsFrom: -1, total: 3 })).toBe('chat email skeleton resolved done')
})

it('keeps the undo row in the group of its conversation', () => {
  expect(namesOf({ undo: { at: 1, isTicket: false } })).toBe('chats chat undo tickets email resolved done')
  expect(namesOf({ undo: { at: 1, isTicket: true } })).toBe('chats chat tickets undo email resolved done')
})
