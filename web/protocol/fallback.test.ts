import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { Connection } from './connection.ts'
import { Fallback, type TransportName } from './fallback.ts'
import { FakeCluster } from './testing/fake-cluster.ts'
import { seededRandom } from './testing/random.ts'
import type { Connect } from './transport.ts'

let cluster: FakeCluster
/** Each attempt, as the transport's name and the node. */
let tried: string[]
let stored: Map<string, string>
let mayStore: boolean
let online: number[]

beforeEach(() => {
  vi.useFakeTimers({ now: 1_800_000_000_000 })
  // The backoff's jitter decides whether an outage ends between the transports of one attempt.
  vi.spyOn(Math, 'random').mockImplementation(seededRandom(1))
  cluster = new FakeCluster(seededRandom(1))
  tried = []
  online = []
  stored = new Map()
  mayStore = true
  vi.stubGlobal('sessionStorage', {
    getItem: (key: string) => stored.get(key) ?? null,
    setItem: (key: string, value: string) => stored.set(key, value),
    removeItem: (key: string) => stored.delete(key),
  })
})

afterEach(() => {
  vi.useRealTimers()
  vi.unstubAllGlobals()
  vi.restoreAllMocks()
})

const works: Connect = (base, events) => cluster.connect(base, events)
/** A proxy refuses the upgrade, or the port is closed. */
const refused: Connect = (_, events) => {
  const timer = setTimeout(events.onClose, 20)
  return { send() {}, close: () => clearTimeout(timer) }
}
/** The connection neither opens nor fails. */
const silent: Connect = () => ({ send() {}, close() {} })
/** A proxy lets the connection open, but drops all frames. */
const dropsFrames: Connect = (_, events) => {
  const timer = setTimeout(events.onOpen, 20)
  return { send() {}, close: () => clearTimeout(timer) }
}

function setup(nodes: string[], behavior: Record<TransportName, (base: string) => Connect>) {
  const { token } = cluster.addSession()
  const recorded = (name: TransportName): [TransportName, Connect] => [
    name,
    (base, events) => {
      tried.push(`${name} ${base}`)
      return behavior[name](base)(base, events)
    },
  ]
  const onBetterTransport = vi.fn(() => connection.restartWhenIdle())
  const fallback = new Fallback({ mayStore: () => mayStore, onBetterTransport }, [
    recorded('websocket'),
    recorded('sse'),
    recorded('polling'),
  ])
  const startedAt = Date.now()
  const connection = new Connection(nodes, fallback.connect, {
    hello: () => ({ token, device: 'd-1' }),
    heads: () => [],
    onWelcome: () => online.push(Date.now() - startedAt),
    onPush: () => {},
    onUnauthorized: () => {},
    onStatus: () => {},
  })
  connection.open()
  return { connection, fallback, onBetterTransport }
}

const onEveryNode = (connect: Connect) => () => connect

test('a working WebSocket is the only transport that is tried', async () => {
  const { connection } = setup(['a'], {
    websocket: onEveryNode(works),
    sse: onEveryNode(works),
    polling: onEveryNode(works),
  })
  await vi.advanceTimersByTimeAsync(60_000)
  expect(tried).toEqual(['websocket a'])
  connection.close()
})

test('a refused upgrade falls back to Server-Sent Events immediately', async () => {
  const { connection, fallback } = setup(['a'], {
    websocket: onEveryNode(refused),
    sse: onEveryNode(works),
    polling: onEveryNode(works),
  })
  await vi.advanceTimersByTimeAsync(500)
  expect(tried).toEqual(['websocket a', 'sse a'])
  expect(connection.isReady).toBe(true)
  expect(fallback.lastWorking).toBe('sse')
  connection.close()
})

test('a WebSocket that drops frames is replaced within 2 s, with one hello', async () => {
  const { connection } = setup(['a'], {
    websocket: onEveryNode(dropsFrames),
    sse: onEveryNode(works),
    polling: onEveryNode(works),
  })
  await vi.advanceTimersByTimeAsync(2000)
  expect(connection.isReady).toBe(true)
  expect(cluster.received.filter(({ hello }) => hello)).toHaveLength(1)
  expect(online).toHaveLength(1)
  connection.close()
})

test('a buffered stream falls back to long-polling within 3 s', async () => {
  for (const sse of [dropsFrames, silent]) {
    const { connection, fallback } = setup(['a'], {
      websocket: onEveryNode(refused),
      sse: onEveryNode(sse),
      polling: onEveryNode(works),
    })
    await vi.advanceTimersByTimeAsync(3000)
    expect(fallback.lastWorking).toBe('polling')
    expect(connection.isReady).toBe(true)
    connection.close()
  }
})

test('long-polling connects when both other transports are blocked', async () => {
  const { connection } = setup(['a'], {
    websocket: onEveryNode(dropsFrames),
    sse: onEveryNode(silent),
    polling: onEveryNode(works),
  })
  await vi.advanceTimersByTimeAsync(5000)
  expect(connection.isReady).toBe(true)
  connection.close()
})

test('a dead node is not mistaken for a blocked WebSocket', async () => {
  for (const dead of [refused, silent]) {
    const on = (base: string) => (base === 'dead' ? dead : works)
    const { connection, fallback } = setup(['dead', 'b'], { websocket: on, sse: on, polling: on })
    await vi.advanceTimersByTimeAsync(4500)
    expect(connection.isReady).toBe(true)
    expect(connection.base).toBe('b')
    expect(fallback.lastWorking).toBe('websocket')
    connection.close()
  }
})

test('failover to the next node reuses the working transport', async () => {
  const dead = new Set<string>()
  const on = (base: string) => (dead.has(base) ? refused : works)
  const { connection } = setup(['a', 'b'], { websocket: on, sse: on, polling: on })
  await vi.advanceTimersByTimeAsync(10_000)
  dead.add('a')
  for (const socket of cluster.sockets) socket.break(true)
  await vi.advanceTimersByTimeAsync(1000)
  expect(tried).toEqual(['websocket a', 'websocket b'])
  expect(connection.isReady).toBe(true)
  connection.close()
})

test('other transports are tried when the working one is blocked', async () => {
  let websocket = works
  const { connection } = setup(['a'], {
    websocket: () => websocket,
    sse: onEveryNode(works),
    polling: onEveryNode(works),
  })
  await vi.advanceTimersByTimeAsync(10_000)
  websocket = refused
  for (const socket of cluster.sockets) socket.break(true)
  await vi.advanceTimersByTimeAsync(2000)
  expect(connection.isReady).toBe(true)
  expect(tried.at(-1)).toBe('sse a')
  connection.close()
})

test('a background probe restores the WebSocket once it works again', async () => {
  let websocket = refused
  const { connection, fallback, onBetterTransport } = setup(['a'], {
    websocket: () => websocket,
    sse: onEveryNode(works),
    polling: onEveryNode(works),
  })
  await vi.advanceTimersByTimeAsync(20_000)
  expect(tried).toEqual(['websocket a', 'sse a', 'websocket a'])
  expect(online).toHaveLength(1)
  websocket = works
  await vi.advanceTimersByTimeAsync(40_000)
  expect(onBetterTransport).toHaveBeenCalledTimes(1)
  expect(online).toHaveLength(2)
  expect(fallback.lastWorking).toBe('websocket')
  expect(cluster.sockets.size).toBe(1)
  const before = tried.length
  await vi.advanceTimersByTimeAsync(3_600_000)
  expect(tried).toHaveLength(before)
  connection.close()
})

test('probing stops when the connection is closed', async () => {
  const { connection } = setup(['a'], {
    websocket: onEveryNode(refused),
    sse: onEveryNode(works),
    polling: onEveryNode(works),
  })
  await vi.advanceTimersByTimeAsync(1000)
  connection.close()
  await vi.advanceTimersByTimeAsync(3_600_000)
  expect(tried).toEqual(['websocket a', 'sse a'])
})

test('the transport is stored for the next page once the visitor acts', async () => {
  mayStore = false
  const behavior = { websocket: onEveryNode(refused), sse: onEveryNode(works), polling: onEveryNode(works) }
  const { connection, fallback } = setup(['a'], behavior)
  await vi.advanceTimersByTimeAsync(1000)
  expect(stored.size).toBe(0)
  mayStore = true
  fallback.store()
  expect([...stored.values()]).toEqual(['sse'])
  connection.close()
  tried = []
  const next = setup(['a'], behavior)
  await vi.advanceTimersByTimeAsync(1000)
  expect(tried).toEqual(['sse a'])
  next.connection.close()
  next.fallback.clearStored()
  expect(stored.size).toBe(0)
})

test('an outage causes backoff and marks no transport as blocked', async () => {
  let on = refused
  const { connection, fallback } = setup(['a', 'b'], { websocket: () => on, sse: () => on, polling: () => on })
  await vi.advanceTimersByTimeAsync(60_000)
  expect(tried.length).toBeLessThan(3 * 20)
  on = works
  await vi.advanceTimersByTimeAsync(10_000)
  expect(connection.isReady).toBe(true)
  expect(fallback.lastWorking).toBe('websocket')
  connection.close()
})
