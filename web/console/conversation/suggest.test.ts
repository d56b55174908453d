import { expect, it } from 'vitest'
import type { Person } from '../../api/types.ts'
import { findSuggestions, queryAtCaret } from './suggest.ts'

const person = (name: string): Person => ({ agent: name, name, role: 'agent', suspended: false })

it('teammates match without accents, and name prefixes rank first', () => {
  const people = ['María José', 'Émile', 'José', 'Zoë'].map(person)
  const offered = (query: string) =>
    findSuggestions({ kind: 'colleague', query, from: 0, to: 0 }, { canned: [], macros: [], people }).map(
      ({ name }) => name,
    )
  expect(offered('jose')).toEqual(['José', 'María José'])
  expect(offered('ZOE')).toEqual(['Zoë'])
  expect(offered('')).toHaveLength(4)
})

it('a macro is offered at every letter of a name with spaces', () => {
  const macros = ['Refund', 'Refund done'].map(name => ({ name, actions: [{ label: 'paid' }] }))
  const offered = (text: string) => {
    const query = queryAtCaret(text, text.length, 'reply')
    return query && findSuggestions(query, { canned: [], macros, people: [] }).map(({ name }) => name)
  }
  expect(offered('\\Refund ')).toEqual(['Refund', 'Refund done'])
  for (const text of ['\\refund d', '\\Refund done', '\\Refund done ']) expect(offered(text)).toEqual(['Refund done'])
  for (const text of ['\\ Refund', '\\Refund\ndone']) expect(offered(text)).toBeNull()
})
