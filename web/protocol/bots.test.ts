import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { Chat } from './chat.ts'
import type { ServerFrame, SessionEvent } from './frames.ts'
import { memoryStore } from './store.ts'
import { FakeCluster } from './testing/fake-cluster.ts'
import { seededRandom } from './testing/random.ts'

const bot = { id: 'b1', name: 'Assistant' }
const from = { kind: 'system' } as const
const settle = (ms = 500) => vi.advanceTimersByTimeAsync(ms)

beforeEach(() => {
  vi.useFakeTimers({ now: 1_800_000_000_000 })
})
afterEach(() => {
  vi.useRealTimers()
  vi.unstubAllGlobals()
})

/** Creates a chat in which the visitor has asked a question. */
async function setup() {
  const cluster = new FakeCluster(seededRandom(1))
  vi.stubGlobal('fetch', cluster.fetch)
  const chat = new Chat({ base: 'http://node/', site: 'demo', store: memoryStore(), connect: cluster.connect })
  await chat.start()
  chat.send('How do I return it?')
  await settle(1000)
  const [session] = cluster.sessions.values()
  if (!session) throw new Error('no session was created')
  const push = (frame: ServerFrame) => {
    for (const socket of cluster.sockets) socket.push(frame)
    return settle()
  }
  const append = (event: Partial<SessionEvent> & { kind: string }) => {
    cluster.append(session, event)
    return settle()
  }
  return {
    cluster,
    chat,
    append,
    answer: (text: string) => append({ kind: 'message', from, bot, text }),
    type: (draft: string) => push({ typing: { session: session.id, from, bot, on: true, draft, offset: 0 } }),
    place: (position: number) => push({ place: { session: session.id, position } }),
  }
}

test('a bot has the conversation from its first typing frame', async () => {
  const { chat, type, answer } = await setup()
  expect(chat.state.conversation?.state).toBe('waiting')
  await type('Within')
  expect(chat.state).toMatchObject({ conversation: { state: 'bot', bot }, botDraft: { text: 'Within' } })
  await settle(7000)
  expect(chat.state).toMatchObject({ conversation: { state: 'bot' }, botDraft: null })
  await answer('Within **30 days**.')
  expect(chat.state.items.at(-1)).toMatchObject({ bot, text: 'Within **30 days**.' })
  expect(chat.state.conversation?.lastText).toBe('Within 30 days.')
})

test('after a handoff the queue position is shown, even if a late frame arrives', async () => {
  const { chat, answer, append, type, place } = await setup()
  await answer('Within 30 days.')
  await append({ kind: 'queued' })
  await place(3)
  await type('Late')
  expect(chat.state).toMatchObject({ conversation: { state: 'waiting' }, queue: { position: 3 }, botDraft: null })
  expect(chat.state.conversation?.bot).toBeUndefined()
})

test('the next conversation does not inherit the bot', async () => {
  const { chat, type, answer, append } = await setup()
  await type('Within')
  await answer('Within 30 days.')
  await append({ kind: 'closed', by: from })
  expect(chat.state).toMatchObject({ conversation: { state: 'ended', bot }, canRate: false })
  chat.send('One more thing')
  await settle()
  expect(chat.state.conversation?.state).toBe('waiting')
})

test('a handoff requested while offline is sent once, after the unsent messages', async () => {
  const { chat, cluster, answer } = await setup()
  await answer('Within 30 days.')
  cluster.isReachable = false
  for (const socket of cluster.sockets) socket.break(true)
  chat.send('That does not help')
  chat.handOff()
  await settle(5000)
  cluster.isReachable = true
  await settle(30_000)
  const verbs = cluster.received.flatMap(({ send, handoff }) => (send ? ['send'] : handoff ? ['handoff'] : []))
  expect(verbs).toEqual(['send', 'send', 'handoff'])
})
