import { expect, it } from 'vitest'
import type { SessionEvent } from '../../protocol/frames.ts'
import { FakeSite } from '../testing/fake-site.ts'
import { lastConversation, mergeRows, rowFromConversation } from './inbox-row.ts'

const visitor = { kind: 'visitor', id: 'v1' } as const
const fern = { kind: 'agent', id: 'a1' } as const

function sessionOf(...events: (Partial<SessionEvent> & { kind: string })[]) {
  const site = new FakeSite()
  site.now = () => 0
  const session = site.add('s1')
  for (const [at, event] of events.entries()) site.append('s1', event, -1000 * (at + 1))
  return session
}

it('a row has the waiting time and the unread count', () => {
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
    waitingSince: 4000,
    unread: 2,
  })
  expect(rowFromConversation(view, events, 4)).toMatchObject({ unread: 1 })
})

it('a refused email reply is unread, and the row shows its own text', () => {
  const { view, events } = sessionOf(
    { kind: 'message', from: visitor, text: 'Hello' },
    { kind: 'message', from: fern, text: 'Anything else?' },
    { kind: 'note', cid: 'email-refused-1', text: 'An email reply was refused.\n\nYes, my address' },
    { kind: 'note', cid: '2', text: 'Another note' },
  )
  expect(rowFromConversation(view, events)).toMatchObject({ text: 'Yes, my address', by: 'visitor', unread: 1 })
})

it('a row shows the edited text of the last message', () => {
  const { view, events } = sessionOf(
    { kind: 'message', from: visitor, text: 'Helo' },
    { kind: 'edited', from: visitor, of: 1, text: 'Hello' },
  )
  expect(rowFromConversation(view, events).text).toBe('Hello')
})

it('a closed conversation has no waiting time', () => {
  const { view, events } = sessionOf({ kind: 'message', from: visitor, text: 'Thanks' }, { kind: 'closed', by: fern })
  expect(rowFromConversation(view, events)).toMatchObject({ waitingSince: null, unread: 0, state: 'closed' })
})

it('a chat waits again once all its replies are recalled', () => {
  const { view, events } = sessionOf(
    { kind: 'message', from: visitor, text: 'My tent leaks' },
    { kind: 'message', from: fern, text: 'Wrong window' },
    { kind: 'message', from: fern, text: 'Sorry' },
    { kind: 'recalled', from: fern, of: 3 },
    { kind: 'recalled', from: fern, of: 2 },
  )
  expect(rowFromConversation(view, events.slice(0, 4))).toMatchObject({ waitingSince: null, text: 'Wrong window' })
  expect(rowFromConversation(view, events)).toMatchObject({ waitingSince: 1000, text: 'My tent leaks', unread: 1 })
})

it('a ticket waits again after an undo, and the server decides since when', () => {
  const { view, events } = sessionOf(
    { kind: 'message', from: visitor, text: 'My tent leaks' },
    { kind: 'message', from: fern, text: '' },
    { kind: 'recalled', from: fern, of: 2 },
  )
  const rowAfter = (count: number) => rowFromConversation({ ...view, channel: 'email' }, events.slice(0, count))
  expect(rowAfter(3)).toMatchObject({ waitingSince: 1000, text: 'My tent leaks' })
  // For example, the reply went only to a supplier.
  expect(mergeRows({ ...rowAfter(2), waitingSince: 900 }, rowAfter(2)).waitingSince).toBe(900)
})

it('a ticket that was answered from a mail program is read until the next email', () => {
  const { view, events } = sessionOf({ kind: 'message', from: visitor, text: 'My tent leaks' })
  const own = rowFromConversation({ ...view, channel: 'email' }, events)
  const listed = { ...own, waitingSince: null, unread: 0 }
  expect(mergeRows(listed, own).unread).toBe(0)
  expect(mergeRows(listed, { ...own, at: own.at + 1 }).unread).toBe(1)
})

it("names a ticket after its customer, not after the sender's mail program", () => {
  const { view } = sessionOf()
  const facts = [{ name: 'name', value: 'mp77' }]
  expect(rowFromConversation({ ...view, facts }, []).name).toBe('mp77')
  expect(rowFromConversation({ ...view, facts, customer_name: 'Mia Park' }, []).name).toBe('Mia Park')
})

it('numbers conversations the same way as the server', () => {
  const count = (...events: (Partial<SessionEvent> & { kind: string })[]) =>
    lastConversation(sessionOf(...events).events)
  const message = { kind: 'message', from: visitor, text: 'Hello' }
  const closed = { kind: 'closed', by: fern }
  expect(count()).toBe(0)
  expect(count({ kind: 'prompt', text: 'May I help?' }, message, message, closed)).toBe(1)
  expect(count(message, closed, message, closed)).toBe(2)
  expect(count(message, closed, { kind: 'reopened', conversation: 1 }, message, closed, message)).toBe(2)
  expect(count({ kind: 'reopened', conversation: 0 }, { kind: 'assigned', agent: 'a1' }, message)).toBe(1)
})
