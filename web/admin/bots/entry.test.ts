import { expect, it } from 'vitest'
import { entries, entryPage } from '../testing/fake-knowledge.ts'
import {
  actionOf,
  actionRowOf,
  exportEntries,
  isTooLarge,
  NEW_ENTRY,
  nameError,
  plainText,
  uniquePhrasings,
} from './entry.ts'
import { linkedEntry } from './entry-link.tsx'
import type { EntryAction } from './types.ts'

it('drops empty and repeated phrasings, and keeps commas', () => {
  const lines = ['Hi, where is it?\r', '', '  hi,  WHERE is it?', '\u3000包裹到哪了\u3000', 'two\nlines']
  expect(uniquePhrasings(lines)).toEqual(['Hi, where is it?', '包裹到哪了', 'two lines'])
})

it('rejects titles that the API cannot store or a URL cannot hold', () => {
  expect(['A/B', '.', '..'].map(nameError)).toEqual(Array(3).fill('knowledge.invalid_title'))
  expect(nameError('退'.repeat(34))).toBe('knowledge.title_too_long')
  expect(['退'.repeat(33), 'Why? 100% #1...', ''].map(nameError)).toEqual([null, null, null])
})

it('measures an entry in bytes', () => {
  expect(['a', '退'].map(letter => isTooLarge({ ...NEW_ENTRY, answer: letter.repeat(6000) }))).toEqual([false, true])
})

it('preserves every action in a round trip through the editor', () => {
  const actions: EntryAction[] = [
    { label: 'vip' },
    { note: 'Check' },
    { handoff: { team: null } },
    { handoff: { team: 't3' } },
    { close: '' },
  ]
  expect(actions.map(actionRowOf).map(actionOf)).toEqual(actions)
})

it('exports all pages, without the counts', async () => {
  const all = Array.from({ length: 450 }, (_, index) => ({
    ...NEW_ENTRY,
    name: `Q&A #${1000 + index}`,
    answer: 'a\n"b"',
  }))
  const counted = all.map(entry => ({ ...entry, answered: 3, handed_off: 1, helped: 2, not_helped: 0 }))
  const get = async <Page>(path: string) => entryPage(counted, new URL(path, 'http://node/').searchParams) as Page
  expect(JSON.parse(await exportEntries({ get }))).toEqual({ entries: all })
})

it("reads an entry's name from a link", () => {
  expect(linkedEntry(`#bots/knowledge/${encodeURIComponent('发票 #1?')}`)).toBe('发票 #1?')
  expect(linkedEntry('#bots/knowledge/100%')).toBe('100%')
  expect(['#bots/knowledge', '#bots/knowledge/', '#bots/review'].map(linkedEntry)).toEqual([null, null, null])
})

it('shows an excerpt without Markdown', () => {
  const answer = entries.find(({ name }) => name === 'Returns')?.answer ?? ''
  expect(plainText(answer)).toMatch(/^You can return any item within 30 days\. .*Print the return label.*parcel\.$/)
})
