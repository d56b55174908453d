// The frames of proto/golden/client are those that nodes and clients agree on: what the chat says has their form, and it
// understands what they say.
import { readdirSync, readFileSync } from 'node:fs'
import { resolve } from 'node:path'
import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { Chat } from './chat.ts'
import type { ServerFrame, SessionEvent } from './frames.ts'
import { memoryStore } from './store.ts'
import { FakeCluster } from './testing/fake-cluster.ts'
import { seededRandom } from './testing/random.ts'
import { buildTimeline } from './timeline.ts'

const GOLDEN = resolve(import.meta.dirname, '../../proto/golden/client')

function golden<T>(prefix: string): T[] {
  const names = readdirSync(GOLDEN).filter(name => name.startsWith(prefix))
  return names
    .flatMap(name => readFileSync(resolve(GOLDEN, name), 'utf8').trim().split('\n'))
    .map(line => JSON.parse(line))
}

/** Every place of a frame with the type of what stands there: `send.react.of number`. */
function places(value: unknown, path = ''): string[] {
  if (Array.isArray(value)) return value.flatMap(part => places(part, `${path}[]`))
  if (typeof value !== 'object' || value === null) return [`${path} ${typeof value}`]
  // Facts have names of the page's own.
  if (path.endsWith('.facts')) return Object.values(value).flatMap(part => places(part, `${path}.*`))
  return Object.entries(value).flatMap(([name, part]) => places(part, path ? `${path}.${name}` : name))
}

const timesOf = (events: SessionEvent[]) => ({
  events,
  unsent: [],
  failed: [],
  teamOf: () => null,
  agentOf: (agent: string) => ({ agent, name: null, picture: null }),
  base: 'https://chat.example/desk/',
  theirRead: 0,
  myRead: 0,
  now: 1_763_700_000_500,
})

beforeEach(() => {
  vi.useFakeTimers({ now: 1_800_000_000_000 })
})

afterEach(() => {
  vi.useRealTimers()
  vi.unstubAllGlobals()
})

test('everything that a visitor can do is said in frames of the golden form', async () => {
  const cluster = new FakeCluster(seededRandom(1))
  vi.stubGlobal('fetch', cluster.fetch)
  const store = memoryStore()
  const open = () => new Chat({ base: 'http://node/', site: 'demo', store, connect: cluster.connect, locale: 'en' })
  const chat = open()
  await chat.start()
  const pass = () => vi.advanceTimersByTimeAsync(2000)
  chat.visit({ url: 'https://shop.example/', title: 'Shop', referrer: 'https://search.example/' })
  chat.setTeam('t2')
  chat.send('Hello')
  await pass()
  const [session] = cluster.sessions.values()
  if (!session) throw new Error('no session was made')
  const from = { kind: 'agent', id: 'a1' } as const
  cluster.append(session, { kind: 'assigned', agent: 'a1' })
  const said = cluster.append(session, { kind: 'message', from, text: 'Good day' })
  await pass()
  chat.send('the blue one', { replyTo: said.seq })
  chat.typing('where is my')
  chat.react(said.seq, '👍', true)
  chat.edit(1, 'Hello!')
  chat.recall(1)
  chat.read()
  await pass()
  chat.typing('')
  chat.endConversation()
  await pass()
  cluster.append(session, { kind: 'closed', by: { kind: 'system' } })
  await pass()
  chat.rate(4, 'quick')
  cluster.append(session, { kind: 'invited', from, text: 'May I help?', until: Date.now() + 60_000 })
  await pass()
  chat.dismissCard()
  for (const socket of cluster.sockets)
    socket.push({ triggers: { session: session.id, triggers: [{ trigger: 'hello' }] } })
  await vi.advanceTimersByTimeAsync(20_000)
  chat.stop()
  const reloaded = open()
  await reloaded.start()
  await pass()
  reloaded.stop()

  const known = new Set(golden<object>('client-').flatMap(frame => places(frame)))
  const foreign = cluster.received.flatMap(frame => places(frame)).filter(place => !known.has(place))
  expect([...new Set(foreign)]).toEqual([])
  const verbs = new Set(cluster.received.flatMap(frame => Object.keys(frame)))
  const own = ['hello', 'send', 'history', 'cursor', 'typing', 'close', 'about', 'visit', 'trigger', 'ping']
  expect([...verbs].sort()).toEqual(['id', ...own].sort())
  const acts = new Set(cluster.received.flatMap(({ send }) => Object.keys(send ?? {})))
  for (const act of ['reply_to', 'react', 'edit', 'recall', 'rate', 'decline']) expect(acts).toContain(act)
})

test('every golden event finds its place', () => {
  const events = golden<{ event: SessionEvent }>('server-event-').map(({ event }) => event)
  const shown = Object.fromEntries(
    events.map(event => {
      const { items, conversations, card } = buildTimeline(timesOf([event]))
      return [`${event.kind}${event.attachments ? ' with files' : ''}`, { items, conversations, card }]
    }),
  )
  expect(Object.keys(shown).length).toBeGreaterThan(15)
  const nothing = { items: [], conversations: [], card: null }
  for (const kind of ['hidden', 'gone', 'erased', 'note', 'label', 'snoozed', 'attribute', 'merged']) {
    expect(shown[kind], kind).toEqual(nothing)
  }
  expect(shown['message with files']?.items[0]).toMatchObject({
    delivery: 'delivered',
    files: [
      {
        name: 'scratch.jpg',
        url: expect.stringMatching('^https://chat.example/desk/v1/images/.*sign='),
        image: { width: 1280, height: 960, thumbnail: expect.stringContaining('/thumbnail?') },
      },
    ],
  })
  const asked = golden<{ event: SessionEvent }>('server-event-message-choices').map(({ event }) => event)
  expect(buildTimeline(timesOf(asked)).items).toMatchObject([{ from: 'system', choices: ['S', 'M', 'L'] }])
  expect(shown.assigned?.items).toMatchObject([{ kind: 'joined', agent: { agent: 'a17' } }])
  expect(shown.closed?.items).toMatchObject([{ kind: 'ended' }])
  expect(shown.invited?.card).toMatchObject({ kind: 'invitation', text: 'May I help?' })
  expect(shown.prompt?.card).toMatchObject({ kind: 'prompt', name: 'Ada' })
})

test('what changes a message is shown in its place', () => {
  const of = (kind: string) => golden<{ event: SessionEvent }>(`server-event-${kind}`)[0]?.event as SessionEvent
  const message = golden<{ event: SessionEvent }>('server-event-message.json')[0]?.event as SessionEvent
  const after = (...kinds: string[]) => buildTimeline(timesOf([message, ...kinds.map(of)])).items[0]
  expect(after('edited')).toMatchObject({ text: 'good morning', isEdited: true })
  expect(after('reaction')).toMatchObject({ reactions: [{ emoji: '👍', isMine: false, isTheirs: true }] })
  expect(after('edited', 'recalled')).toMatchObject({ text: '', isRecalled: true })
})

test('the golden answers are all known to the types that the chat reads', () => {
  const frames = golden<ServerFrame>('server-').filter(frame => !['seat', 'queue', 'inbox'].some(kind => kind in frame))
  const kinds = new Set(frames.flatMap(frame => Object.keys(frame)))
  const read: (keyof ServerFrame)[] = [
    'id',
    'welcome',
    'ack',
    'event',
    'history',
    'cursor',
    'typing',
    'presence',
    'place',
  ]
  expect([...kinds].sort()).toEqual([...read, 'triggers', 'pong', 'drain', 'error', 'ok'].sort())
})
