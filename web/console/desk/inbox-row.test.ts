import { expect, it } from 'vitest'
import type { SessionEvent } from '../../protocol/frames.ts'
import { FakeSite } from '../testing/fake-site.ts'
import { lastConversation, rowFromConversation } from './inbox-row.ts'

const visitor = { kind: 'visitor', id: 'v1' } as const
const fern = { kind: 'agent', id: 'a1' } as const

function sessionOf(...events: (Partial<SessionEvent> & { kind: string })[]) {
  const site = new FakeSite()
  site.now = () => 0
  const session = site.add('s1')
  for (const [at, event] of events.entries()) site.append('s1', event, -1000 * (at + 1))
  return session
}

it('says since when a visitor waits, and how much of it is new', () => {
  const { view, events } = sessionOf(
    { kind: 'message', from: visitor, text: 'Hello' },
    { kind: 'assigned', agent: 'a1' },
    { kind: 'message', from: fern, text: 'Good day' },
    { kind: 'message', from: visitor, text: 'My tent leaks' },
    { kind: 'note', from: fern, text: 'again' },
    { kind: 'message', from: visitor, text: 'Hello?' },
  )
  expect(rowFromConversation(view, events)).toMatchObject({
    text: 'Hello?',
    by: 'visitor',
    waitsSince: 4000,
    unread: 2,
  })
  expect(rowFromConversation(view, events, 4)).toMatchObject({ unread: 1 })
})

it('shows the last words as they are now', () => {
  const { view, events } = sessionOf(
    { kind: 'message', from: visitor, text: 'Helo' },
    { kind: 'edited', from: visitor, of: 1, text: 'Hello' },
  )
  expect(rowFromConversation(view, events).text).toBe('Hello')
})

it('nobody waits in a conversation that is over', () => {
  const { view, events } = sessionOf({ kind: 'message', from: visitor, text: 'Thanks' }, { kind: 'closed', by: fern })
  expect(rowFromConversation(view, events)).toMatchObject({ waitsSince: null, unread: 0, state: 'closed' })
})

it('counts conversations as nodes do', () => {
  const count = (...events: (Partial<SessionEvent> & { kind: string })[]) =>
    lastConversation(sessionOf(...events).events)
  const said = { kind: 'message', from: visitor, text: 'Hello' }
  const closed = { kind: 'closed', by: fern }
  expect(count()).toBe(0)
  expect(count({ kind: 'prompt', text: 'May I help?' }, said, said, closed)).toBe(1)
  expect(count(said, closed, said, closed)).toBe(2)
  expect(count(said, closed, { kind: 'reopened', conversation: 1 }, said, closed, said)).toBe(2)
  expect(count({ kind: 'reopened', conversation: 0 }, { kind: 'assigned', agent: 'a1' }, said)).toBe(1)
})
