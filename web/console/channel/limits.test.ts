import { expect, it } from 'vitest'
import type { Delivery, SessionEvent } from '../../protocol/frames.ts'
import { buildTimeline } from '../desk/timeline.ts'
import { countParts, windowState } from './limits.ts'

const HOUR = 3_600_000
const link = { account: 'shop', address: 'o1', queued: [], text_max: 6, text_unit: 'bytes', reply_until_ms: 9 * HOUR }

it('the reply window is ending in its last hour or with one message left', () => {
  expect([0, 8, 9].map(hours => windowState(link, hours * HOUR))).toEqual(['open', 'ending', 'closed'])
  expect([2, 1, 0].map(n => windowState({ ...link, messages_left: n }, 0))).toEqual(['open', 'ending', 'used'])
  expect(windowState({ ...link, reply_until_ms: null }, 99 * HOUR)).toBe('open')
})

it("a text is measured in the platform's unit", () => {
  expect(['bytes', 'utf16'].map(text_unit => countParts({ ...link, text_unit }, '你好吗'))).toEqual([2, 1])
})

it("a message waits only if the node's queue has it, or it is newer than that list", () => {
  const reply = { kind: 'message', from: { kind: 'agent', id: 'a1' }, text: 'Hi' }
  const system = { ...reply, from: { kind: 'system' } }
  const bot = { ...system, bot: { id: 'b1', name: 'Bot' } }
  const states = (all: object[], linkHead: number, queued: number[] = []) => {
    const events = all.map((each, at) => ({ session: 's', seq: at + 1, ts: 0, ...each }) as SessionEvent)
    const input = { events, unsent: [], failed: [], me: 'a1', base: '', visitorRead: 0, linkHead }
    const items = buildTimeline({ ...input, link: { ...link, queued } })
    return items.map(item => item.kind === 'message' && item.outbound?.state)
  }
  expect(states([reply, bot, system], 3)).toEqual([undefined, undefined, undefined])
  expect(states([reply, bot, system], 3, [1, 2, 3])).toEqual(['queued', 'queued', 'queued'])
  expect(states([reply, reply, bot, system], 1)).toEqual([undefined, 'queued', 'queued', undefined])
  const resent = [reply, ...['failed', 'queued'].map(state => ({ kind: 'hidden', delivery: { of: 1, state } }))]
  expect(states(resent, 2)).toEqual(['queued'])
  expect(states(resent, 3, [1])).toEqual(['queued'])
  expect(states(resent, 3)).toEqual([undefined])
  expect(states([...resent, { kind: 'hidden', delivery: { of: 1, state: 'sent' } }], 4)).toEqual(['sent'])
})

it('the newest delivery event wins, and the cursor applies only to sent messages', () => {
  const stateAfter = (visitorRead: number, ...states: Delivery['state'][]) => {
    const events: SessionEvent[] = [
      { session: 's', seq: 1, ts: 0, kind: 'message', from: { kind: 'agent', id: 'a2' }, text: 'Hi' },
      ...states.map((state, at) => ({ session: 's', seq: at + 2, ts: 0, kind: 'hidden', delivery: { of: 1, state } })),
    ]
    const items = buildTimeline({ events, unsent: [], failed: [], me: 'a1', base: '', visitorRead, link })
    return items.map(item => item.kind === 'message' && item.outbound?.state).join()
  }
  expect(stateAfter(0)).toBe('queued')
  expect(stateAfter(0, 'sent')).toBe('sent')
  expect(stateAfter(9, 'sent', 'failed')).toBe('failed')
  expect(stateAfter(9, 'failed', 'queued')).toBe('queued')
  expect(stateAfter(9, 'failed', 'queued', 'sent')).toBe('read')
})
