// Tests message delivery while the proxies between visitor and node change which transports they allow.
import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { Chat, type MessageItem } from '../chat.ts'
import { memoryStore } from '../store.ts'
import { FakeCluster, NO_FAULTS } from '../testing/fake-cluster.ts'
import { FakeHttp, NO_HTTP_FAULTS } from '../testing/fake-http.ts'
import { seededRandom } from '../testing/random.ts'
import type { Transport } from '../transport.ts'
// The chat imports this lazily, so load it before the timers are faked.
import './transports.ts'

const SEEDS = Number(process.env.SEEDS ?? 40)
const MINUTE = 60_000

let cluster: FakeCluster
let http: FakeHttp
/** How the proxy treats WebSockets. */
let upgrades: 'pass' | 'refused' | 'swallowed'
let openWebSockets: Set<FakeWebSocket>

class FakeWebSocket {
  onopen: (() => void) | null = null
  onmessage: ((event: { data: string }) => void) | null = null
  onclose: (() => void) | null = null
  #transport: Transport | undefined

  constructor(url: string) {
    if (upgrades === 'refused') setTimeout(() => this.onclose?.(), 20)
    else if (upgrades === 'swallowed') setTimeout(() => this.onopen?.(), 20)
    else {
      openWebSockets.add(this)
      this.#transport = cluster.connect(url, {
        onOpen: () => this.onopen?.(),
        onFrame: data => this.onmessage?.({ data }),
        onClose: () => {
          openWebSockets.delete(this)
          this.onclose?.()
        },
      })
    }
  }

  send(frame: string) {
    this.#transport?.send(frame)
  }

  close() {
    openWebSockets.delete(this)
    this.#transport?.close()
  }
}

beforeEach(() => {
  vi.useFakeTimers({ now: 1_800_000_000_000 })
  openWebSockets = new Set()
  vi.stubGlobal('WebSocket', FakeWebSocket)
})

afterEach(() => {
  vi.useRealTimers()
  vi.unstubAllGlobals()
})

function setup(seed: number) {
  const random = seededRandom(seed)
  upgrades = 'pass'
  cluster = new FakeCluster(random)
  http = new FakeHttp(cluster)
  vi.stubGlobal('fetch', http.fetch)
  vi.spyOn(Math, 'random').mockImplementation(random)
  return random
}

async function openTab(): Promise<Chat> {
  const chat = new Chat({ base: 'http://node/', site: 'demo', store: memoryStore() })
  await chat.start()
  return chat
}

const texts = () =>
  [...cluster.sessions.values()].flatMap(({ events }) =>
    events.flatMap(({ kind, text }) => (kind === 'message' ? [text] : [])),
  )
const shown = (chat: Chat) =>
  chat.state.items.filter((item): item is MessageItem => item.kind === 'message').map(({ text }) => text)

for (let seed = 1; seed <= SEEDS; seed++) {
  test(`transport changes keep delivery exact and end on WebSocket (seed ${seed})`, async () => {
    const random = setup(seed)
    http.faults = { lostRequests: 0.03, lostResponses: 0.05, doubled: 0.1, brokenStreams: 0.02 }
    cluster.faults = { lost: 0.005, refused: 0.05, doubled: 0.1, broken: 0.01 }
    const chat = await openTab()
    const sent: string[] = []
    for (let step = 0; step < 40; step++) {
      const roll = random()
      const session = cluster.sessions.get(chat.state.visitor?.session ?? '')
      if (roll < 0.6) {
        sent.push(String(step))
        chat.send(String(step))
      } else if (roll < 0.75 && session) {
        cluster.append(session, { kind: 'message', from: { kind: 'agent', id: 'a1' }, text: `reply ${step}` })
      } else if (roll < 0.9) {
        upgrades = (['pass', 'refused', 'swallowed'] as const)[Math.floor(random() * 3)] ?? 'pass'
        http.buffersStreams = random() < 0.5
        // A network change breaks every connection, some of them silently.
        for (const socket of cluster.sockets) socket.break(random() < 0.5)
      }
      await vi.advanceTimersByTimeAsync(random() * 4000)
    }
    upgrades = 'pass'
    http.buffersStreams = false
    cluster.faults = NO_FAULTS
    http.faults = NO_HTTP_FAULTS
    await vi.advanceTimersByTimeAsync(MINUTE)
    expect(texts().filter(text => !text?.startsWith('reply'))).toEqual(sent)
    expect(shown(chat)).toEqual(texts())
    await vi.advanceTimersByTimeAsync(16 * MINUTE)
    expect(openWebSockets.size).toBe(1)
    chat.stop()
  })
}
