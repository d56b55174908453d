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

const silence: Connect = () => ({ send() {}, close() {} })

test('the next node is tried when one does not answer within 3 s', async () => {
  const connect: Connect = (base, events) => (base === 'dead' ? silence : cluster.connect)(base, events)
  const connection = connectionTo(['dead', 'alive'], connect)
  await vi.advanceTimersByTimeAsync(3500)
  expect(tried).toEqual(['dead', 'alive'])
  expect(connection.isReady).toBe(true)
  connection.close()
})

test('a node that goes away is left after the pause that it asks for', async () => {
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

test('short breaks are not told as offline, and long ones once', async () => {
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

test('a refused connection is not tried in a hot loop', async () => {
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

test('whoever waits for an answer hears that the connection was lost', async () => {
  const connection = connectionTo(['one'], cluster.connect)
  await vi.advanceTimersByTimeAsync(1000)
  const answers: ServerFrame[] = []
  for (const socket of cluster.sockets) socket.break(false)
  expect(connection.request('ping', {}, answer => answers.push(answer))).toBe(true)
  await vi.advanceTimersByTimeAsync(3000)
  expect(answers).toMatchObject([{ error: { code: 'disconnected' } }])
  connection.close()
  expect(connection.request('ping', {})).toBe(false)
})

test('behind a lost connection pings come after 3 s, and rarer with each pong', async () => {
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

test('a machine that slept for longer than nodes wait connects anew at once', async () => {
  const connection = connectionTo(['one'], cluster.connect)
  await vi.advanceTimersByTimeAsync(1000)
  for (const socket of cluster.sockets) socket.break(false)
  connection.wake(600_000)
  await vi.advanceTimersByTimeAsync(300)
  expect(connection.isReady).toBe(true)
  expect(tried).toEqual(['one', 'one'])
  connection.close()
})

/** A connection whose first `count` frames with this verb get `rate_limited`. `sent` lists the bodies of all of them. */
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

test.each(['history', 'cursor', 'about'] as const)('a limited %s is sent again after retry_after_ms', async verb => {
  const { connection, sent } = await limitedConnection(verb, 2)
  const body = { session: 's1', received: 1, facts: {} }
  const answers: ServerFrame[] = []
  connection.request(verb, body, answer => answers.push(answer))
  await vi.advanceTimersByTimeAsync(499)
  expect(sent).toEqual([body])
  await vi.advanceTimersByTimeAsync(5000)
  expect(sent).toEqual([body, body, body])
  expect(answers).toMatchObject([{ ok: {} }])
  connection.close()
})

test('a limited about is not sent again after a newer one', async () => {
  const { connection, sent } = await limitedConnection('about', 1)
  for (const plan of ['old', 'new']) connection.request('about', { session: 's1', facts: { plan } })
  await vi.advanceTimersByTimeAsync(1000)
  expect(sent).toMatchObject([{ facts: { plan: 'old' } }, { facts: { plan: 'new' } }])
  connection.close()
})

test('a limited request ends with its connection', async () => {
  const { connection, sent } = await limitedConnection('history', 1)
  const answers: ServerFrame[] = []
  connection.request('history', { session: 's1' }, answer => answers.push(answer))
  connection.restart()
  expect(answers).toMatchObject([{ error: { code: 'disconnected' } }])
  await vi.advanceTimersByTimeAsync(1000)
  expect(sent).toHaveLength(1)
  connection.close()
})
