import { expect, it } from 'vitest'
import type { Person } from '../../api/types.ts'
import { findSuggestions } from './suggest.ts'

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
