import { expect, it } from 'vitest'
import type { Delivery, SessionEvent } from '../../protocol/frames.ts'
import type { ConversationState } from '../desk/conversation.ts'
import { buildTimeline, type MessageItem } from '../desk/timeline.ts'
import { confirmationSentAt, hasAddress, isImported, isLastMessage } from './state.ts'

const reply = { kind: 'message', from: { kind: 'agent', id: 'a1' }, text: 'Yes' } as const
const event = (delivery: Delivery) => ({ kind: 'hidden', delivery })
const waits = (of: number, detail = 'lou@home.example') => event({ of, state: 'queued', reason: 'unconfirmed', detail })

function read(events: object[], visitorRead = 0) {
  const numbered = events.map((each, at) => ({ session: 's1', seq: at + 1, ts: at + 1, ...each }) as SessionEvent)
  return buildTimeline({ events: numbered, unsent: [], failed: [], me: 'a1', base: '/', visitorRead }) as MessageItem[]
}

it("a chat's Delivery events describe its email, and never a channel's state", () => {
  const sent = event({ of: 1, state: 'sent', detail: 'lou@home.example' })
  const bounced = event({ of: 1, state: 'failed', reason: 'unreachable' })
  const states = [[waits(1)], [waits(1), sent], [sent, bounced]].map(events => read([reply, ...events])[0])
  expect(states.map(item => item?.emailed)).toMatchObject([
    { state: 'queued', reason: 'unconfirmed', at: 2 },
    { state: 'sent', detail: 'lou@home.example', at: 3 },
    { state: 'failed', reason: 'unreachable' },
  ])
  for (const item of states) expect([item?.outbound, item?.resentAt]).toEqual([undefined, undefined])
})

it('a reply that was read in the chat keeps only an email that was sent', () => {
  expect(read([reply, waits(1)], 1)[0]?.emailed).toBeUndefined()
  expect(read([reply, event({ of: 1, state: 'sent' })], 1)[0]?.emailed?.state).toBe('sent')
})

it('the last waiting reply has the card, with the time of the first request to its address', () => {
  const items = read([reply, waits(1, 'lou@hme.example'), reply, waits(3), reply, waits(5)])
  expect(items.map(item => confirmationSentAt(item, items))).toEqual([undefined, undefined, 4])
})

it('the last reply stays the last message after Resolve', () => {
  const items = read([reply, reply, { kind: 'closed' }])
  expect(items.map(item => isLastMessage(item, items))).toEqual([false, true, false])
})

it('only the replies before the end of an import count as imported', () => {
  const items = read([reply, { kind: 'closed' }, reply, { kind: 'closed' }])
  const check = (conversation: object) => {
    const state = { view: { attributes: { conversation } }, items } as unknown as ConversationState
    return items.filter(({ kind }) => kind === 'message').map(item => isImported(item, state))
  }
  expect(check({ $imported: 'crm' })).toEqual([true, false])
  expect(check({})).toEqual([false, false])
})

it("only an anonymous chat counts a linked customer's address", () => {
  const check = (more: object, customer: object | null = null) => {
    const view = { attributes: { visitor: {}, conversation: {} }, facts: [], ...more }
    return hasAddress({ view, customer } as unknown as ConversationState)
  }
  const linked = { scope: 'customer', customer: { email: 'lou@home.example' } }
  expect(check({})).toBe(false)
  expect(check({ facts: [{ name: 'email', value: 'lou@home.example' }] })).toBe(true)
  expect(check({}, linked)).toBe(true)
  expect(check({ identified: true }, linked)).toBe(false)
})
