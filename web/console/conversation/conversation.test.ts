import { describe, expect, it } from 'vitest'
import type { Person } from '../../api/types.ts'
import { splitByNames } from './note-text.tsx'
import { findSuggestions, mentionsIn, queryAtCaret } from './suggest.ts'

const person = (agent: string, name: string): Person => ({ agent, name, role: 'agent', suspended: false })

describe('what the composer offers', () => {
  const asked = (text: string, mode: 'reply' | 'note' = 'reply') => queryAtCaret(text, text.length, mode)

  it('begins with a sign at the beginning of a word', () => {
    expect(asked('/po')).toEqual({ kind: 'canned', query: 'po', from: 0, to: 3 })
    expect(asked('Hello /')).toEqual({ kind: 'canned', query: '', from: 6, to: 7 })
    expect(asked('\\sol')).toMatchObject({ kind: 'macro', query: 'sol' })
    expect(asked('tell @小', 'note')).toMatchObject({ kind: 'colleague', query: '小', from: 5 })
  })

  it('leaves addresses, fractions and e-mail alone', () => {
    for (const text of ['https://a.example/', '1/2', 'a\\b', 'ann@', 'ann@mail'])
      expect(asked(text, 'note'), text).toBeNull()
    expect(asked('@ann')).toBeNull()
  })

  it('has names that begin with it first, then texts that hold it', () => {
    const canned = ['postage', 'apology', 'pole', 'label'].map(shortcut => ({
      shortcut,
      text: shortcut === 'label' ? 'by post' : '',
      team: null,
      mine: false,
    }))
    const found = findSuggestions({ kind: 'canned', query: 'po', from: 0, to: 3 }, { canned, macros: [], people: [] })
    expect(found.map(({ name }) => name)).toEqual(['pole', 'postage', 'apology', 'label'])
  })
})

describe('colleagues in notes', () => {
  const people = [person('a1', 'Fern'), person('a2', '小满')]

  it('are told when their whole name stands there', () => {
    expect(mentionsIn('@Fern and @小满, look', people)).toEqual(['a1', 'a2'])
    expect(mentionsIn('Fern, @Fe', people)).toEqual([])
    expect(mentionsIn('ask @Fernando', [...people, person('a3', 'Fernando')])).toEqual(['a3'])
  })

  it('are marked where they stand', () => {
    expect(splitByNames('@Fern: ask @Fern', ['@Fern'])).toEqual(['@Fern', ': ask ', '@Fern'])
    expect(splitByNames('nobody', [])).toEqual(['nobody'])
  })
})
