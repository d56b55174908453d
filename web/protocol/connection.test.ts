import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { Connection } from './connection.ts'
import type { ServerFrame } from './frames.ts'
import { FakeCluster } from './testing/fake-cluster.ts'
import { seededRandom } from './testing/random.ts'
import type { Connect, TransportEvents } from './transport.ts'

let cluster: FakeCluster
let tried: string[]
let statuses: string[]

beforeEach(() => {
  vi.useFakeTimers({ now: 1_800_000_000_000 })
  cluster = new FakeCluster(seededRandom(1))
  tried = []
  statuses = []
})

afterEach(() => {
  vi.useRealTimers()
})

function connectionTo(nodes: string[], connect: Connect) {
  const { token } = cluster.addSession()
  const connection = new Connection(
    nodes,
    (base, events) => {
      tried.push(base)
      return connect(base, events)
    },
    {
      hello: () => ({ token, device: 'd-1' }),
      heads: () => [],
      onWelcome: () => {},
      onPush: () => {},
      onUnauthorized: () => {},
      onStatus: status => statuses.push(status),
    },
  )
  connection.open()
  return connection
}

const silent: Connect = () => ({ send() {}, close() {} })

test('the next node is tried after 3 s without a response', async () => {
  const connect: Connect = (base, events) => (base === 'dead' ? silent : cluster.connect)(base, events)
  const connection = connectionTo(['dead', 'alive'], connect)
  await vi.advanceTimersByTimeAsync(3500)
  expect(tried).toEqual(['dead', 'alive'])
  expect(connection.isReady).toBe(true)
  connection.close()
})

test('a drain frame switches to the next node after retry_ms', async () => {
  const connection = connectionTo(['one', 'two'], cluster.connect)
  await vi.advanceTimersByTimeAsync(1000)
  for (const socket of cluster.sockets) socket.push({ drain: { retry_ms: 500 } })
  await vi.advanceTimersByTimeAsync(450)
  expect(tried).toEqual(['one'])
  await vi.advanceTimersByTimeAsync(1000)
  expect(tried).toEqual(['one', 'two'])
  expect(connection.isReady).toBe(true)
  connection.close()
})

test('only a long outage is reported as offline, and only once', async () => {
  const connection = connectionTo(['one'], cluster.connect)
  await vi.advanceTimersByTimeAsync(1000)
  for (const socket of cluster.sockets) socket.break(true)
  await vi.advanceTimersByTimeAsync(2000)
  expect(statuses).toEqual(['connecting', 'online', 'connecting', 'online'])
  cluster.isReachable = false
  for (const socket of cluster.sockets) socket.break(true)
  await vi.advanceTimersByTimeAsync(60_000)
  expect(statuses.slice(4)).toEqual(['connecting', 'offline'])
  connection.close()
})

test('a refused connection is retried with backoff', async () => {
  const refuse: Connect = (_, events: TransportEvents) => {
    setTimeout(() => events.onClose(), 1)
    return { send() {}, close() {} }
  }
  const connection = connectionTo(['one'], refuse)
  await vi.advanceTimersByTimeAsync(60_000)
  expect(tried.length).toBeGreaterThan(5)
  expect(tried.length).toBeLessThan(25)
  connection.close()
})

test('pending requests fail when the connection is lost', async () => {
  const connection = connectionTo(['one'], cluster.connect)
  await vi.advanceTimersByTimeAsync(1000)
  const responses: ServerFrame[] = []
  for (const socket of cluster.sockets) socket.break(false)
  expect(connection.request('ping', {}, response => responses.push(response))).toBe(true)
  await vi.advanceTimersByTimeAsync(3000)
  expect(responses).toMatchObject([{ error: { code: 'disconnected' } }])
  connection.close()
  expect(connection.request('ping', {})).toBe(false)
})

test('after a reconnect, the ping interval starts at 3 s and doubles', async () => {
  const connection = connectionTo(['one'], cluster.connect)
  await vi.advanceTimersByTimeAsync(1000)
  const pings = () => cluster.received.filter(({ ping }) => ping).length
  await vi.advanceTimersByTimeAsync(60_000)
  expect(pings()).toBe(4)
  for (const socket of cluster.sockets) socket.break(true)
  await vi.advanceTimersByTimeAsync(4000)
  expect(pings()).toBe(5)
  // After 3 s, 6 s, 12 s, and then every 15 s again.
  await vi.advanceTimersByTimeAsync(60_000)
  expect(pings()).toBe(9)
  connection.close()
})

test('waking from a long sleep reconnects immediately', async () => {
  const connection = connectionTo(['one'], cluster.connect)
  await vi.advanceTimersByTimeAsync(1000)
  for (const socket of cluster.sockets) socket.break(false)
  connection.wake(600_000)
  await vi.advanceTimersByTimeAsync(300)
  expect(connection.isReady).toBe(true)
  expect(tried).toEqual(['one', 'one'])
  connection.close()
})

/** Opens a connection whose first `count` frames with this verb get `rate_limited`. `sent` lists all their bodies. */
async function limitedConnection(verb: string, count: number) {
  const sent: unknown[] = []
  const connection = connectionTo(['one'], (base, events) => {
    const transport = cluster.connect(base, events)
    return {
      close: () => transport.close(),
      send(text) {
        const { id, [verb]: body } = JSON.parse(text)
        if (!body) return transport.send(text)
        const error = { code: 'rate_limited', message: '', retry_after_ms: 500 }
        events.onFrame(JSON.stringify(sent.push(body) > count ? { id, ok: {} } : { id, error }))
      },
    }
  })
  await vi.advanceTimersByTimeAsync(1000)
  return { connection, sent }
}

test.each(['history', 'cursor', 'about'] as const)('a rate-limited %s is retried after retry_after_ms', async verb => {
  const { connection, sent } = await limitedConnection(verb, 2)
  const body = { session: 's1', received: 1, facts: {} }
  const responses: ServerFrame[] = []
  connection.request(verb, body, response => responses.push(response))
  await vi.advanceTimersByTimeAsync(499)
  expect(sent).toEqual([body])
  await vi.advanceTimersByTimeAsync(5000)
  expect(sent).toEqual([body, body, body])
  expect(responses).toMatchObject([{ ok: {} }])
  connection.close()
})

test('a rate-limited about is not retried after a newer one', async () => {
  const { connection, sent } = await limitedConnection('about', 1)
  for (const plan of ['old', 'new']) connection.request('about', { session: 's1', facts: { plan } })
  await vi.advanceTimersByTimeAsync(1000)
  expect(sent).toMatchObject([{ facts: { plan: 'old' } }, { facts: { plan: 'new' } }])
  connection.close()
})

test('a rate-limited request fails when its connection closes', async () => {
  const { connection, sent } = await limitedConnection('history', 1)
  const responses: ServerFrame[] = []
  connection.request('history', { session: 's1' }, response => responses.push(response))
  connection.restart()
  expect(responses).toMatchObject([{ error: { code: 'disconnected' } }])
  await vi.advanceTimersByTimeAsync(1000)
  expect(sent).toHaveLength(1)
  connection.close()
})
