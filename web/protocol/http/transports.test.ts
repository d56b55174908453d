import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest'
import { Chat, type MessageItem } from '../chat.ts'
import { memoryStore, type Store } from '../store.ts'
import { FakeCluster, NO_FAULTS } from '../testing/fake-cluster.ts'
import { FakeHttp, NO_HTTP_FAULTS } from '../testing/fake-http.ts'
import { seededRandom } from '../testing/random.ts'
import type { Connect } from '../transport.ts'
import { connectEventStream, connectPolling } from './transports.ts'

const SEEDS = Number(process.env.SEEDS ?? 40)
const NETWORK_FAULTS = { lostRequests: 0.05, lostResponses: 0.08, doubled: 0.2, brokenStreams: 0.03 }

let cluster: FakeCluster
let http: FakeHttp
let store: Store

beforeEach(() => {
  vi.useFakeTimers({ now: 1_800_000_000_000 })
  store = memoryStore()
})

afterEach(() => {
  vi.useRealTimers()
  vi.unstubAllGlobals()
})

function setup(seed: number) {
  const random = seededRandom(seed)
  cluster = new FakeCluster(random)
  http = new FakeHttp(cluster)
  vi.stubGlobal('fetch', http.fetch)
  vi.spyOn(Math, 'random').mockImplementation(random)
  return random
}

async function openTab(connect: Connect): Promise<Chat> {
  const chat = new Chat({ base: 'http://node/', site: 'demo', store, connect })
  await chat.start()
  return chat
}

const texts = () =>
  [...cluster.sessions.values()].flatMap(({ events }) =>
    events.flatMap(({ kind, text }) => (kind === 'message' ? [text] : [])),
  )
const shown = (chat: Chat) =>
  chat.state.items.filter((item): item is MessageItem => item.kind === 'message').map(({ text }) => text)

describe.each([
  ['Server-Sent Events', connectEventStream],
  ['long-polling', connectPolling],
])('over %s', (_, connect) => {
  test('a message is acked and a reply arrives immediately', async () => {
    setup(1)
    const chat = await openTab(connect)
    chat.send('Hello')
    await vi.advanceTimersByTimeAsync(2000)
    expect(chat.state.items).toMatchObject([{ text: 'Hello', delivery: 'delivered', seq: 1 }])
    const [session] = cluster.sessions.values()
    if (!session) throw new Error('no session was created')
    await vi.advanceTimersByTimeAsync(60_000)
    cluster.append(session, { kind: 'message', from: { kind: 'agent', id: 'a1' }, text: 'Hi' })
    await vi.advanceTimersByTimeAsync(500)
    expect(shown(chat)).toEqual(['Hello', 'Hi'])
    expect(chat.state.connection).toBe('online')
    expect(cluster.sockets.size).toBe(1)
    chat.stop()
  })

  test('a burst of messages is batched into few requests', async () => {
    setup(2)
    const chat = await openTab(connect)
    chat.send('0')
    await vi.advanceTimersByTimeAsync(2000)
    const posts = vi.fn(http.fetch)
    vi.stubGlobal('fetch', posts)
    for (let i = 1; i < 30; i++) chat.send(String(i))
    await vi.advanceTimersByTimeAsync(2000)
    expect(texts()).toHaveLength(30)
    expect(posts.mock.calls.filter(([, init]) => init?.method === 'POST').length).toBeLessThan(8)
    chat.stop()
  })

  for (let seed = 1; seed <= SEEDS; seed++) {
    test(`network faults never lose, duplicate or reorder messages (seed ${seed})`, async () => {
      const random = setup(seed)
      http.faults = NETWORK_FAULTS
      cluster.faults = { lost: 0.01, refused: 0.05, doubled: 0.1, broken: 0.02 }
      let chat = await openTab(connect)
      const sent: string[] = []
      for (let step = 0; step < 40; step++) {
        const roll = random()
        const session = cluster.sessions.get(chat.state.visitor?.session ?? '')
        if (roll < 0.6) {
          sent.push(String(step))
          chat.send(String(step))
        } else if (roll < 0.75 && session) {
          cluster.append(session, { kind: 'message', from: { kind: 'agent', id: 'a1' }, text: `reply ${step}` })
        } else if (roll < 0.8) {
          chat.stop()
          chat = await openTab(connect)
        } else if (roll < 0.85) cluster.isReachable = !cluster.isReachable
        await vi.advanceTimersByTimeAsync(random() * 1500)
      }
      cluster.faults = NO_FAULTS
      http.faults = NO_HTTP_FAULTS
      cluster.isReachable = true
      await vi.advanceTimersByTimeAsync(60_000)
      expect(texts().filter(text => !text?.startsWith('reply'))).toEqual(sent)
      expect(shown(chat)).toEqual(texts())
      chat.stop()
    })
  }
})
