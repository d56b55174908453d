// Tests an agent's desk on a simulated network that drops requests, responses and connections, driven by a seed.
import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { memoryStore, type Store } from '../../protocol/store.ts'
import { seededRandom } from '../../protocol/testing/random.ts'
import { type Alert, AlertTracker } from '../notifications/alerts.ts'
import { FakeSite } from '../testing/fake-site.ts'
import { mockInstantHashes } from '../testing/instant-hashes.ts'
import { Desk } from './desk.ts'
import type { MessageItem, TimelineItem } from './timeline.ts'

const SEEDS = Number(process.env.SEEDS ?? 25)
const MINUTE = 60_000

let site: FakeSite

beforeEach(() => {
  vi.useFakeTimers({ now: 1_800_000_000_000 })
  mockInstantHashes()
})

afterEach(() => {
  vi.useRealTimers()
  vi.unstubAllGlobals()
  vi.restoreAllMocks()
})

function setUp(seed = 1) {
  const random = seededRandom(seed)
  vi.spyOn(Math, 'random').mockImplementation(random)
  site = new FakeSite(random)
  vi.stubGlobal('fetch', site.fetch)
  return random
}

async function open(store: Store = memoryStore(), onLogout = () => {}): Promise<Desk> {
  const account = { site: 'demo', name: 'fern', agent: 'a1', token: 'at_1' }
  const desk = new Desk(account, { nodes: ['http://node/'], connect: site.connect, store, onLogout })
  void desk.start()
  await vi.advanceTimersByTimeAsync(500)
  return desk
}

const isMessage = (item: TimelineItem): item is MessageItem => item.kind !== 'activity'
/** Returns the displayed texts. A text that is still being sent ends in a dot. */
const shown = (desk: Desk, session: string) =>
  desk
    .conversation(session)
    .state.items.filter(isMessage)
    .map(({ text, delivery }) => text + (delivery === 'sending' ? '.' : ''))
    .join(' ')
const onServer = (session: string) =>
  (site.sessions.get(session)?.events ?? []).flatMap(({ kind, text }) =>
    kind === 'message' || kind === 'note' ? [text ?? ''] : [],
  )

test('an accepted offer loads the conversation from its first message', async () => {
  setUp()
  const desk = await open()
  site.visitor('s1', 'My tent leaks')
  const offer = site.offer('s1')
  await vi.advanceTimersByTimeAsync(10)
  expect(desk.state.offers).toEqual([offer])
  expect(await run(desk.accept(offer))).toBe(true)
  expect(desk.state.offers).toEqual([])
  expect(desk.state.mine.map(({ session, row }) => [session, row?.text])).toEqual([['s1', 'My tent leaks']])
  desk.stop()
})

test('a slow response does not undo an assignment that arrived meanwhile', async () => {
  setUp()
  site.visitor('s1', 'My tent leaks')
  const desk = await open()
  const conversation = desk.conversation('s1')
  await vi.advanceTimersByTimeAsync(500)
  vi.stubGlobal('fetch', async (url: string, init?: RequestInit) => {
    const response = await site.fetch(url, init)
    await new Promise(resolve => setTimeout(resolve, 100))
    return response
  })
  void conversation.refresh()
  await vi.advanceTimersByTimeAsync(50)
  const states = new Set<string | undefined>()
  conversation.subscribe(({ view }) => states.add(view?.state))
  site.assign('s1')
  await vi.advanceTimersByTimeAsync(1000)
  expect([...states]).toEqual(['open'])
  desk.stop()
})

test("a transferred conversation's row has the earlier messages", async () => {
  setUp()
  site.visitor('s1', 'My tent leaks', 13 * MINUTE)
  site.assign('s1', 'a2')
  const desk = await open()
  site.assign('s1')
  await vi.advanceTimersByTimeAsync(500)
  const { ts } = site.sessions.get('s1')?.events[0] ?? {}
  expect(desk.state.mine[0]?.row).toMatchObject({ text: 'My tent leaks', unread: 1, waitingSince: ts })
  desk.stop()
})

test('many assigned conversations load a few at a time, and once each', async () => {
  setUp()
  const sessions = Array.from({ length: 70 }, (_, nth) => `s${nth}`)
  for (const session of sessions) {
    site.visitor(session, 'My tent leaks')
    site.assign(session)
  }
  const requests = { open: 0, peak: 0 }
  vi.stubGlobal('fetch', async (url: string, init?: RequestInit) => {
    requests.peak = Math.max(requests.peak, ++requests.open)
    await new Promise(resolve => setTimeout(resolve, 50))
    return site.fetch(url, init).finally(() => requests.open--)
  })
  const desk = await open()
  await vi.advanceTimersByTimeAsync(4500)
  expect(desk.state.mine.filter(({ row }) => row?.text === 'My tent leaks')).toHaveLength(sessions.length)
  expect(requests.peak).toBeLessThan(20)
  expect(site.urls.filter(({ pathname }) => pathname === '/v1/conversations/s60/pane')).toHaveLength(1)
  desk.stop()
})

test('after more assignments at once than the cache holds, a reconnect misses no change', async () => {
  setUp()
  const desk = await open()
  const tracker = new AlertTracker()
  const alerts: Alert[] = []
  desk.subscribe(state => alerts.push(...tracker.update(state)))
  for (let nth = 0; nth < 70; nth++) {
    site.visitor(`s${nth}`, 'My tent leaks')
    site.assign(`s${nth}`)
  }
  await vi.advanceTimersByTimeAsync(3000)
  alerts.length = 0
  site.disconnect()
  site.visitor('s0', 'Any news?')
  site.assign('s1', 'a2')
  await vi.advanceTimersByTimeAsync(10_000)
  expect(alerts).toEqual([{ kind: 'message', session: 's0' }])
  expect(desk.state.mine).toHaveLength(69)
  desk.stop()
})

test('accepting an offer fails if another agent has taken it', async () => {
  setUp()
  const desk = await open()
  site.visitor('s1', 'My tent leaks')
  const offer = site.offer('s1')
  site.assign('s1', 'a2')
  expect(await run(desk.accept(offer))).toBe(false)
  expect(desk.state.mine).toEqual([])
  desk.stop()
})

/** Advances the fake timers until the action has settled. */
async function run<T>(action: Promise<T>): Promise<T> {
  let isDone = false
  void action.finally(() => {
    isDone = true
  })
  while (!isDone) await vi.advanceTimersByTimeAsync(20)
  return action
}

for (let seed = 1; seed <= SEEDS; seed++) {
  test(`messages arrive once and in order on a faulty network (seed ${seed})`, async () => {
    const random = setUp(seed)
    const store = memoryStore()
    site.visitor('s1', 'Hello')
    site.assign('s1')
    site.faults = { lostRequests: 0.1, lostResponses: 0.1 }
    let desk = await open(store)
    const sent: string[] = []
    for (let step = 0; step < 40; step++) {
      const roll = random()
      if (roll < 0.6) {
        sent.push(`${step}`)
        if (roll < 0.1) desk.conversation('s1').sendNote(`${step}`)
        else desk.conversation('s1').sendMessage(`${step}`)
      } else if (roll < 0.75) site.visitor('s1', `v${step}`)
      else if (roll < 0.85) site.disconnect(random() < 0.5)
      else if (roll < 0.95) site.isDown = false
      else {
        desk.stop()
        desk = await open(store)
      }
      await vi.advanceTimersByTimeAsync(random() * 2000)
    }
    site.isDown = false
    site.faults = { lostRequests: 0, lostResponses: 0 }
    await vi.advanceTimersByTimeAsync(MINUTE)
    expect(
      onServer('s1')
        .filter(text => /^\d/.test(text))
        .join(' '),
    ).toBe(sent.join(' '))
    expect(shown(desk, 's1')).toBe(onServer('s1').join(' '))
    desk.stop()
  })
}

test('undoing a resolve reassigns the conversation without an offer', async () => {
  setUp()
  const desk = await open()
  site.visitor('s1', 'Hello')
  site.assign('s1')
  await vi.advanceTimersByTimeAsync(300)
  const conversationNumber = desk.conversation('s1').state.view?.conversation ?? 0
  await run(desk.resolve('s1'))
  expect(desk.state.mine).toEqual([])
  await run(desk.reopen('s1', conversationNumber))
  site.offer('s1')
  await vi.advanceTimersByTimeAsync(500)
  expect(desk.state.offers).toEqual([])
  expect(desk.state.mine.map(({ session }) => session)).toEqual(['s1'])
  desk.stop()
})

test('image URLs are renewed before they expire', async () => {
  setUp()
  const desk = await open()
  const picture = { id: 'f1', name: 'tent.png', type: 'image/png', bytes: 1, url: '/v1/images/f1?until=1' }
  const sent = site.append('s1', { kind: 'message', from: { kind: 'visitor', id: 'v1' }, attachments: [picture] })
  site.assign('s1')
  await vi.advanceTimersByTimeAsync(500)
  sent.attachments = [{ ...picture, url: '/v1/images/f1?until=2' }]
  await vi.advanceTimersByTimeAsync(55 * MINUTE)
  const [item] = desk.conversation('s1').state.items.filter(isMessage)
  expect(item?.files[0]?.url).toBe('http://node/v1/images/f1?until=2')
  desk.stop()
})

test.each([
  ['web', 'reply', 100],
  ['telegram', 'reply', 10],
  ['email', 'reply', 100],
  ['telegram', 'note', 100],
] as const)('in a %s conversation, the file of a %s is refused at once above %i MiB', async (channel, mode, mib) => {
  setUp()
  const { view } = site.add('s1')
  if (channel !== 'web') Object.assign(view, { channel, link: { queued: [] } })
  site.visitor('s1', 'My tent leaks')
  const desk = await open()
  const conversation = desk.conversation('s1')
  await vi.advanceTimersByTimeAsync(500)
  conversation.upload(mode, Object.defineProperty(new File(['a'], 'a.zip'), 'size', { value: (mib << 20) + 1 }))
  expect(conversation.state.uploads[mode]).toMatchObject([{ failure: 'too_large', bytesMax: mib << 20 }])
  desk.stop()
})

test.each(['email', 'telegram'] as const)('a new %s reply waits, and an imported one does not', async channel => {
  setUp()
  const stored = site.add('s1')
  site.visitor('s1', 'My tent leaks')
  site.agent('s1', 'Imported')
  site.assign('s1')
  Object.assign(stored.view, { channel, link: { queued: [] } })
  const desk = await open()
  const conversation = desk.conversation('s1')
  const states = () => conversation.state.items.filter(isMessage).map(({ outbound }) => outbound?.state)
  await vi.advanceTimersByTimeAsync(500)
  expect(states()).toEqual([undefined, undefined])
  const { seq } = site.agent('s1', 'New')
  await vi.advanceTimersByTimeAsync(500)
  expect(states()).toEqual([undefined, undefined, 'queued'])
  await run(conversation.refresh())
  expect(states()).toEqual([undefined, undefined, 'queued'])
  site.append('s1', { kind: 'hidden', delivery: { of: seq, state: 'sent' } })
  await vi.advanceTimersByTimeAsync(500)
  expect(states()).toEqual([undefined, undefined, 'sent'])
  desk.stop()
})

test('an agent stays signed in after changing their password', async () => {
  setUp()
  let isSignedOut = false
  const desk = await open(memoryStore(), () => {
    isSignedOut = true
  })
  site.visitor('s1', 'Hello')
  await run(desk.setPassword('old', 'new'))
  site.assign('s1')
  await vi.advanceTimersByTimeAsync(500)
  expect(desk.api.token).toBe('at_2')
  expect([isSignedOut, desk.state.connection]).toEqual([false, 'online'])
  expect(desk.state.mine.map(({ session }) => session)).toEqual(['s1'])
  desk.stop()
})

test('a missed offer explains why the agent is away', async () => {
  setUp()
  const desk = await open()
  site.visitor('s1', 'Hello')
  site.offer('s1', 5000)
  await vi.advanceTimersByTimeAsync(5000)
  site.updateSeat({ state: 'away', offers: [] })
  await vi.advanceTimersByTimeAsync(10)
  expect(desk.state).toMatchObject({ seat: 'away', hasMissedOffer: true })
  await run(desk.setSeat('online'))
  expect(desk.state).toMatchObject({ seat: 'online', hasMissedOffer: false })
  desk.stop()
})
