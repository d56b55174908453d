import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { Connection } from './connection.ts'
import { Fallback, type TransportName } from './fallback.ts'
import { FakeCluster } from './testing/fake-cluster.ts'
import { seededRandom } from './testing/random.ts'
import type { Connect } from './transport.ts'

let cluster: FakeCluster
/** What was tried: the transport, and the node. */
let tried: string[]
let stored: Map<string, string>
let mayStore: boolean
let online: number[]

beforeEach(() => {
  vi.useFakeTimers({ now: 1_800_000_000_000 })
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
})

const works: Connect = (base, events) => cluster.connect(base, events)
/** A proxy refuses the upgrade, or nothing listens there. */
const refused: Connect = (_, events) => {
  const timer = setTimeout(events.onClose, 20)
  return { send() {}, close: () => clearTimeout(timer) }
}
/** Nothing ever comes back. */
const silent: Connect = () => ({ send() {}, close() {} })
/** A proxy lets it open, and no frame comes through. */
const swallowed: Connect = (_, events) => {
  const timer = setTimeout(events.onOpen, 20)
  return { send() {}, close: () => clearTimeout(timer) }
}

function begin(nodes: string[], behaviour: Record<TransportName, (base: string) => Connect>) {
  const { token } = cluster.addSession()
  const watched = (name: TransportName): [TransportName, Connect] => [
    name,
    (base, events) => {
      tried.push(`${name} ${base}`)
      return behaviour[name](base)(base, events)
    },
  ]
  const onBetter = vi.fn(() => connection.restartWhenIdle())
  const fallback = new Fallback({ mayStore: () => mayStore, onBetter }, [
    watched('websocket'),
    watched('sse'),
    watched('polling'),
  ])
  const begun = Date.now()
  const connection = new Connection(nodes, fallback.connect, {
    hello: () => ({ token, device: 'd-1' }),
    heads: () => [],
    onWelcome: () => online.push(Date.now() - begun),
    onPush: () => {},
    onUnauthorized: () => {},
    onStatus: () => {},
  })
  connection.open()
  return { connection, fallback, onBetter }
}

const all = (connect: Connect) => () => connect

test('a working WebSocket is the only transport that is tried', async () => {
  const { connection } = begin(['a'], { websocket: all(works), sse: all(works), polling: all(works) })
  await vi.advanceTimersByTimeAsync(60_000)
  expect(tried).toEqual(['websocket a'])
  connection.close()
})

test('where upgrades are refused, Server-Sent Events follow at once', async () => {
  const { connection, fallback } = begin(['a'], { websocket: all(refused), sse: all(works), polling: all(works) })
  await vi.advanceTimersByTimeAsync(500)
  expect(tried).toEqual(['websocket a', 'sse a'])
  expect(connection.isReady).toBe(true)
  expect(fallback.known).toBe('sse')
  connection.close()
})

test('a WebSocket that swallows frames is left within 2 s, and one hello counts', async () => {
  const { connection } = begin(['a'], { websocket: all(swallowed), sse: all(works), polling: all(works) })
  await vi.advanceTimersByTimeAsync(2000)
  expect(connection.isReady).toBe(true)
  expect(cluster.received.filter(({ hello }) => hello)).toHaveLength(1)
  expect(online).toHaveLength(1)
  connection.close()
})

test('where a proxy holds streams back, long-polling follows within 3 s', async () => {
  for (const sse of [swallowed, silent]) {
    const { connection, fallback } = begin(['a'], { websocket: all(refused), sse: all(sse), polling: all(works) })
    await vi.advanceTimersByTimeAsync(3000)
    expect(fallback.known).toBe('polling')
    expect(connection.isReady).toBe(true)
    connection.close()
  }
})

test('swallowed frames and a held stream together still leave long-polling', async () => {
  const { connection } = begin(['a'], { websocket: all(swallowed), sse: all(silent), polling: all(works) })
  await vi.advanceTimersByTimeAsync(5000)
  expect(connection.isReady).toBe(true)
  connection.close()
})

test('a dead node is no blocked WebSocket, whether it refuses or is silent', async () => {
  for (const dead of [refused, silent]) {
    const on = (base: string) => (base === 'dead' ? dead : works)
    const { connection, fallback } = begin(['dead', 'b'], { websocket: on, sse: on, polling: on })
    await vi.advanceTimersByTimeAsync(4500)
    expect(connection.isReady).toBe(true)
    expect(connection.base).toBe('b')
    expect(fallback.known).toBe('websocket')
    connection.close()
  }
})

test('when a node dies later, the next one is asked by the transport that worked', async () => {
  const dead = new Set<string>()
  const on = (base: string) => (dead.has(base) ? refused : works)
  const { connection } = begin(['a', 'b'], { websocket: on, sse: on, polling: on })
  await vi.advanceTimersByTimeAsync(10_000)
  dead.add('a')
  for (const socket of cluster.sockets) socket.break(true)
  await vi.advanceTimersByTimeAsync(1000)
  expect(tried).toEqual(['websocket a', 'websocket b'])
  expect(connection.isReady).toBe(true)
  connection.close()
})

test('on a network that blocks what worked before, the others are tried soon', async () => {
  let websocket = works
  const { connection } = begin(['a'], { websocket: () => websocket, sse: all(works), polling: all(works) })
  await vi.advanceTimersByTimeAsync(10_000)
  websocket = refused
  for (const socket of cluster.sockets) socket.break(true)
  await vi.advanceTimersByTimeAsync(2000)
  expect(connection.isReady).toBe(true)
  expect(tried.at(-1)).toBe('sse a')
  connection.close()
})

test('the WebSocket comes back behind a working connection, which nobody interrupts', async () => {
  let websocket = refused
  const { connection, fallback, onBetter } = begin(['a'], {
    websocket: () => websocket,
    sse: all(works),
    polling: all(works),
  })
  await vi.advanceTimersByTimeAsync(20_000)
  expect(tried).toEqual(['websocket a', 'sse a', 'websocket a'])
  expect(online).toHaveLength(1)
  websocket = works
  await vi.advanceTimersByTimeAsync(40_000)
  expect(onBetter).toHaveBeenCalledTimes(1)
  expect(online).toHaveLength(2)
  expect(fallback.known).toBe('websocket')
  expect(cluster.sockets.size).toBe(1)
  const before = tried.length
  await vi.advanceTimersByTimeAsync(3_600_000)
  expect(tried).toHaveLength(before)
  connection.close()
})

test('a connection that ended is not followed by probes', async () => {
  const { connection } = begin(['a'], { websocket: all(refused), sse: all(works), polling: all(works) })
  await vi.advanceTimersByTimeAsync(1000)
  connection.close()
  await vi.advanceTimersByTimeAsync(3_600_000)
  expect(tried).toEqual(['websocket a', 'sse a'])
})

test('nothing is stored before the visitor acts, and the next page begins with what worked', async () => {
  mayStore = false
  const behaviour = { websocket: all(refused), sse: all(works), polling: all(works) }
  const { connection, fallback } = begin(['a'], behaviour)
  await vi.advanceTimersByTimeAsync(1000)
  expect(stored.size).toBe(0)
  mayStore = true
  fallback.store()
  expect([...stored.values()]).toEqual(['sse'])
  connection.close()
  tried = []
  const next = begin(['a'], behaviour)
  await vi.advanceTimersByTimeAsync(1000)
  expect(tried).toEqual(['sse a'])
  next.connection.close()
  next.fallback.clearStored()
  expect(stored.size).toBe(0)
})

test('while no node is there, tries grow rarer and nothing is taken for blocked', async () => {
  let on = refused
  const { connection, fallback } = begin(['a', 'b'], { websocket: () => on, sse: () => on, polling: () => on })
  await vi.advanceTimersByTimeAsync(60_000)
  expect(tried.length).toBeLessThan(3 * 20)
  on = works
  await vi.advanceTimersByTimeAsync(10_000)
  expect(connection.isReady).toBe(true)
  expect(fallback.known).toBe('websocket')
  connection.close()
})
