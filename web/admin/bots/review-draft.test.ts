import { expect, it } from 'vitest'
import { NEW_ENTRY, nameError } from './entry.ts'
import { newEntryFrom, withPhrasings } from './review-draft.ts'

const group = (...questions: (readonly [string, string?, number?])[]) => ({
  count: questions.length,
  entry: null,
  questions: questions.map(([question, reply = '', at = 0], id) => ({
    id: String(id),
    session: 's1',
    question,
    reply,
    at,
  })),
})

it('prefills a new entry with all phrasings and the latest reply', () => {
  const entry = newEntryFrom(
    group(['Gift cards?', 'No.', 1], ['gift cards?', 'Yes, now.', 3], ['Any\nvouchers?', '', 4]),
  )
  expect(entry).toEqual({
    ...NEW_ENTRY,
    name: 'Gift cards?',
    questions: ['Gift cards?', 'Any vouchers?'],
    answer: 'Yes, now.',
  })
})

it('derives a valid title from any question', () => {
  for (const question of ['Open 24/7?', '我想问一下'.repeat(30), 'a long question '.repeat(30), '👩‍👩‍👧 '.repeat(30)]) {
    const { name } = newEntryFrom(group([question]))
    expect(nameError(name), question).toBeNull()
    expect(name).not.toBe('')
  }
})

it('adds only new phrasings to an entry, and keeps its first phrasing and its answer', () => {
  const entry = { ...NEW_ENTRY, name: 'Returns', questions: ['Can I return it?', 'Returns?'], answer: 'Yes.' }
  const added = withPhrasings(entry, group(['can I return it?', 'Sure.'], ['Send it back?']))
  expect(added).toEqual({ ...entry, questions: ['Can I return it?', 'Send it back?', 'Returns?'] })
})
