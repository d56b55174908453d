import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { BotStream } from './bot-stream.ts'
import type { TypingFrame } from './frames.ts'

const bot = { id: 'b1', name: 'Assistant' }
const onExpire = vi.fn()
let stream: BotStream

beforeEach(() => {
  vi.useFakeTimers()
  onExpire.mockClear()
  stream = new BotStream(onExpire)
})
afterEach(() => vi.useRealTimers())

function type(frame: Partial<TypingFrame>) {
  stream.handleTyping({ session: 's', from: { kind: 'system' }, on: true, bot, ...frame })
  return stream.draft?.text
}

test('chunks are joined by their offsets in UTF-8 bytes', () => {
  expect(type({})).toBe('')
  type({ draft: '您好🙂', offset: 0 })
  expect(type({ draft: '!', offset: 10 })).toBe('您好🙂!')
})

test('a keepalive keeps the text, unless it starts the answer over', () => {
  type({ draft: 'One', offset: 0 })
  expect(type({ draft: '', offset: 3 })).toBe('One')
  expect(type({ draft: '', offset: 0 })).toBe('')
})

test('a gap shows dots until the answer starts over', () => {
  type({ draft: 'One ', offset: 0 })
  expect(type({ draft: 'three', offset: 8 })).toBe('')
  expect(type({ draft: ' four', offset: 13 })).toBe('')
  expect(type({ draft: 'Again', offset: 0 })).toBe('Again')
})

test('partial text expires after 6 s without a frame', () => {
  type({ draft: 'One', offset: 0 })
  vi.advanceTimersByTime(5999)
  expect(stream.draft).not.toBeNull()
  vi.advanceTimersByTime(1)
  expect(stream.draft).toBeNull()
  expect(onExpire).toHaveBeenCalledOnce()
})

test('partial text ends when the bot stops typing', () => {
  type({ draft: 'One', offset: 0 })
  expect(type({ on: false })).toBeUndefined()
})

test.each([{ kind: 'message', bot }, { kind: 'queued' }, { kind: 'assigned' }, { kind: 'closed' }])(
  'a $kind event ends the partial text, and a late chunk is ignored',
  event => {
    type({ draft: 'One', offset: 0 })
    stream.handleEvent({ session: 's', seq: 2, ts: 0, ...event })
    expect(type({ draft: ' two', offset: 3 })).toBeUndefined()
    expect(type({ draft: 'Next', offset: 0 })).toBe('Next')
  },
)
