// Calls the component as a function, and reads the texts that it returns.
import { type ComponentChildren, toChildArray } from 'preact'
import { expect, it, vi } from 'vitest'
import type { ConversationCustomer } from '../../api/types.ts'
import { OtherConversations } from './customer-sections.tsx'

const useSummaries = vi.hoisted(() => vi.fn())
vi.mock('../tickets/summaries.ts', () => ({ useSummaries, titleOf: () => 'Order 43' }))
vi.mock('../list/chips.ts', () => ({ channelName: () => 'Email', stateName: () => 'In queue' }))
vi.mock('../use-screen.ts', () => ({ useScreen: () => ({ can: () => false }) }))
vi.mock('./words.ts', () => ({ useVisitorWords: () => Object.assign((key: string) => key, { locale: 'en' }) }))

const textsIn = (children: ComponentChildren): unknown[] =>
  toChildArray(children).flatMap(child => (typeof child === 'object' ? textsIn(child.props.children) : [child]))

it.each([
  [undefined, ['…']],
  [null, ['…', 'contact.partial']],
  [[], ['Email']],
  [[{ ticket: { session: 'a' } }], ['Order 43']],
])('a subject that has not loaded does not look like a ticket without one: %j', (summaries, expected) => {
  useSummaries.mockReturnValue(summaries)
  const known = { others: [{ session: 'a', channel: 'email', at_ms: 1 }] } as unknown as ConversationCustomer
  const texts = textsIn(OtherConversations({ known, merges: 0 }))
  expect(['…', 'contact.partial', 'Email', 'Order 43'].filter(text => texts.includes(text))).toEqual(expected)
})

it('a merge loads the other conversations again, and shows its source as merged', () => {
  useSummaries.mockReturnValue([{ ticket: { session: 'a', merge_target: 'b' } }])
  const known = { others: [{ session: 'a', state: 'waiting', at_ms: 1 }] } as unknown as ConversationCustomer
  const texts = textsIn(OtherConversations({ known, merges: 1 }))
  expect(useSummaries).toHaveBeenLastCalledWith(['a'], 1)
  expect(['inbox.merged', 'In queue'].filter(text => texts.includes(text))).toEqual(['inbox.merged'])
})
