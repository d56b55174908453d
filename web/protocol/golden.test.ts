// Checks the chat against the frames in proto/golden/client, which define the protocol. The frames that it sends must
// have the same shape, and it must understand the frames that nodes send.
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

/** Lists each field path in a frame with its type, such as `send.react.of number`. */
function fieldPaths(value: unknown, path = ''): string[] {
  if (Array.isArray(value)) return value.flatMap(part => fieldPaths(part, `${path}[]`))
  if (typeof value !== 'object' || value === null) return [`${path} ${typeof value}`]
  // The host page chooses the names of facts.
  if (path.endsWith('.facts')) return Object.values(value).flatMap(part => fieldPaths(part, `${path}.*`))
  return Object.entries(value).flatMap(([name, part]) => fieldPaths(part, path ? `${path}.${name}` : name))
}

const timelineInput = (events: SessionEvent[]) => ({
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

test('every visitor action sends frames in the golden format', async () => {
  const cluster = new FakeCluster(seededRandom(1))
  vi.stubGlobal('fetch', cluster.fetch)
  const store = memoryStore()
  const open = () => new Chat({ base: 'http://node/', site: 'demo', store, connect: cluster.connect, locale: 'en' })
  const chat = open()
  await chat.start()
  const settle = () => vi.advanceTimersByTimeAsync(2000)
  chat.visit({ url: 'https://shop.example/', title: 'Shop', referrer: 'https://search.example/' })
  chat.setTeam('t2')
  chat.send('Hello')
  await settle()
  const [session] = cluster.sessions.values()
  if (!session) throw new Error('no session was created')
  const from = { kind: 'agent', id: 'a1' } as const
  cluster.append(session, { kind: 'assigned', agent: 'a1' })
  const reply = cluster.append(session, { kind: 'message', from, text: 'Good day' })
  await settle()
  chat.send('the blue one', { replyTo: reply.seq })
  chat.typing('where is my')
  chat.react(reply.seq, '👍', true)
  chat.edit(1, 'Hello!')
  chat.recall(1)
  chat.read()
  await settle()
  chat.typing('')
  chat.endConversation()
  await settle()
  cluster.append(session, { kind: 'closed', by: { kind: 'system' } })
  await settle()
  chat.rate(4, 'quick')
  cluster.append(session, { kind: 'invited', from, text: 'May I help?', until: Date.now() + 60_000 })
  await settle()
  chat.dismissCard()
  for (const socket of cluster.sockets)
    socket.push({ triggers: { session: session.id, triggers: [{ trigger: 'hello' }] } })
  await vi.advanceTimersByTimeAsync(20_000)
  chat.stop()
  const reloaded = open()
  await reloaded.start()
  await settle()
  reloaded.stop()

  const known = new Set(golden<object>('client-').flatMap(frame => fieldPaths(frame)))
  const unknownPaths = cluster.received.flatMap(frame => fieldPaths(frame)).filter(path => !known.has(path))
  expect([...new Set(unknownPaths)]).toEqual([])
  const verbs = new Set(cluster.received.flatMap(frame => Object.keys(frame)))
  const expectedVerbs = ['hello', 'send', 'history', 'cursor', 'typing', 'close', 'about', 'visit', 'trigger', 'ping']
  expect([...verbs].sort()).toEqual(['id', ...expectedVerbs].sort())
  const acts = new Set(cluster.received.flatMap(({ send }) => Object.keys(send ?? {})))
  for (const act of ['reply_to', 'react', 'edit', 'recall', 'rate', 'decline']) expect(acts).toContain(act)
})

test('every golden event is shown or ignored as expected', () => {
  const events = golden<{ event: SessionEvent }>('server-event-').map(({ event }) => event)
  const shown = Object.fromEntries(
    events.map(event => {
      const { items, conversations, card } = buildTimeline(timelineInput([event]))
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
  const withChoices = golden<{ event: SessionEvent }>('server-event-message-choices').map(({ event }) => event)
  expect(buildTimeline(timelineInput(withChoices)).items).toMatchObject([{ from: 'system', choices: ['S', 'M', 'L'] }])
  expect(shown.assigned?.items).toMatchObject([{ kind: 'joined', agent: { agent: 'a17' } }])
  expect(shown.closed?.items).toMatchObject([{ kind: 'ended' }])
  expect(shown.invited?.card).toMatchObject({ kind: 'invitation', text: 'May I help?' })
  expect(shown.prompt?.card).toMatchObject({ kind: 'prompt', name: 'Ada' })
})

test('edits, reactions and recalls update their message', () => {
  const of = (kind: string) => golden<{ event: SessionEvent }>(`server-event-${kind}`)[0]?.event as SessionEvent
  const message = golden<{ event: SessionEvent }>('server-event-message.json')[0]?.event as SessionEvent
  const after = (...kinds: string[]) => buildTimeline(timelineInput([message, ...kinds.map(of)])).items[0]
  expect(after('edited')).toMatchObject({ text: 'good morning', isEdited: true })
  expect(after('reaction')).toMatchObject({ reactions: [{ emoji: '👍', isMine: false, isTheirs: true }] })
  expect(after('edited', 'recalled')).toMatchObject({ text: '', isRecalled: true })
})

test('the frame types cover every golden server frame', () => {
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
