import { afterEach, expect, it, vi } from 'vitest'
import { SiteApi } from '../../api/site-api.ts'
import { SILENCE_MS } from '../../protocol/connection.ts'
import { DISCONNECTED, type Requests, type SendBody, type ServerFrame } from '../../protocol/frames.ts'
import { replyCid } from './reply-identity.ts'
import { Sender } from './sender.ts'

afterEach(() => {
  vi.unstubAllGlobals()
  vi.useRealTimers()
})

/** Sends the texts to a node that responds with these statuses in turn. Status 0 is a network error. */
async function send(texts: readonly string[], statuses: number[]) {
  const requests: [key: string, text: string][] = []
  vi.stubGlobal('fetch', async (_url: string, { headers, body }: RequestInit) => {
    requests.push([new Headers(headers).get('Idempotency-Key') ?? '', JSON.parse(String(body)).text])
    const status = statuses.shift()
    if (!status) throw new TypeError('Failed to fetch')
    return Response.json({ seq: requests.length, ts: 1 }, { status })
  })
  const sender = new Sender(new SiteApi(['http://node.test/'], 'token', () => {}), 's', {
    request: () => false,
    isOwnLiveChat: () => true,
  })
  const frames = await Promise.all(
    texts.map(
      (text, n) =>
        new Promise<ServerFrame>(resolve => sender.request({ session: 's', cid: `c${n}`, n, text }, resolve)),
    ),
  )
  return { requests, results: frames.map(({ ack, error }) => ack?.cid ?? error?.code) }
}

it('retries a message with the same idempotency key until it is acknowledged', async () => {
  const { requests, results } = await send(['one', 'two'], [0, 201, 201])
  expect(requests).toEqual([
    ['c0', 'one'],
    ['c0', 'one'],
    ['c1', 'two'],
  ])
  expect(results).toEqual(['c0', 'c1'])
})

it('reports a rejected message, and sends the next with its own key', async () => {
  const { requests, results } = await send(['late', 'next'], [422, 201])
  expect(requests).toEqual([
    ['c0', 'late'],
    ['c1', 'next'],
  ])
  expect(results).toEqual(['forbidden', 'c1'])
})

/** Sends the bodies with a socket that gives these responses in turn, and then acks. Null is no response. */
async function sendWithSocket(bodies: readonly SendBody[], responses: (ServerFrame | null)[], isOwnLiveChat = true) {
  const attempts: [path: 'socket' | 'http', id: string][] = []
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] })
  vi.stubGlobal('fetch', async (_url: string, { headers }: RequestInit) => {
    attempts.push(['http', new Headers(headers).get('Idempotency-Key') ?? ''])
    return Response.json({ seq: 1, ts: 1 })
  })
  const sender = new Sender(new SiteApi(['http://node.test/'], 'token', () => {}), 's', {
    isOwnLiveChat: () => isOwnLiveChat,
    request: (_, body, respond) => {
      const { session, cid, n } = body as Requests['send']
      expect(n).toBeUndefined()
      attempts.push(['socket', cid])
      const [response = { ack: { session, cid, seq: 1, ts: 1 } }] = responses.splice(0, 1)
      queueMicrotask(() => (response ? respond?.(response) : vi.advanceTimersByTime(SILENCE_MS)))
      return true
    },
  })
  const frames = await Promise.all(
    bodies.map(
      (body, n) =>
        new Promise<ServerFrame>(resolve => sender.request({ session: 's', cid: `c${n}`, n, ...body }, resolve)),
    ),
  )
  expect(frames.map(({ ack }) => ack?.cid)).toEqual(bodies.map((_, n) => `c${n}`))
  return attempts
}

it('derives the cid that a node derives for a reply over HTTP', async () => {
  // `chaos-tests/tests/cluster/desk/reply_paths.rs` has the same value.
  const cid = '0ad57ce1e60164c71e3a52af304ee0d6cbef7ceca7f0ea27cd414969047bcd2e'
  expect(await replyCid('token', 'key', { text: '你好', reply_to: 7 })).toBe(cid)
})

it('keeps the order of messages that use different paths', async () => {
  const last = { text: 'three', reply_to: 1 }
  expect(await sendWithSocket([{ text: 'one' }, { text: 'two', attachments: ['f'] }, last], [])).toEqual([
    ['socket', await replyCid('token', 'c0', { text: 'one' })],
    ['http', 'c1'],
    ['socket', await replyCid('token', 'c2', last)],
  ])
})

it.each([
  ['a disconnect', { error: DISCONNECTED }],
  ['a refusal', { error: { code: 'forbidden', message: '' } }],
  ['silence', null],
])('repeats a reply over HTTP after %s, before it sends the next', async (_, response) => {
  expect(await sendWithSocket([{ text: 'one' }, { text: 'two' }], [response])).toEqual([
    ['socket', await replyCid('token', 'c0', { text: 'one' })],
    ['http', 'c0'],
    ['socket', await replyCid('token', 'c1', { text: 'two' })],
  ])
})

it("uses HTTP for all but plain replies in the agent's own live chats", async () => {
  expect(await sendWithSocket([{ text: 'one' }], [], false)).toEqual([['http', 'c0']])
  for (const body of [{ note: { text: 'one' } }, { text: 'half \ud83d' }])
    expect(await sendWithSocket([body], [])).toEqual([['http', 'c0']])
})

it('uses HTTP on a page that cannot compute hashes', async () => {
  vi.stubGlobal('crypto', {})
  expect(await sendWithSocket([{ text: 'one' }], [])).toEqual([['http', 'c0']])
})
