// Tests the lists of a busy site on a simulated network that drops requests, responses and connections.
import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { memoryStore } from '../../protocol/store.ts'
import { seededRandom } from '../../protocol/testing/random.ts'
import { inboxPage } from '../testing/fake-inbox.ts'
import { FakeSite } from '../testing/fake-site.ts'
import { mockInstantHashes } from '../testing/instant-hashes.ts'
import { Desk } from './desk.ts'
import { Lists } from './lists.ts'
import type { Ticket } from './tickets.ts'
import { filtersOf, queryOf, type ViewId } from './views.ts'

const SEEDS = Number(process.env.SEEDS ?? 10)
vi.setConfig({ testTimeout: 10_000 + SEEDS * 1000 })
const MINUTE = 60_000

let site: FakeSite
let desk: Desk
let lists: Lists

beforeEach(() => {
  vi.useFakeTimers({ now: new Date('2027-01-15T12:00:00').getTime() })
  mockInstantHashes()
})

afterEach(() => {
  lists.stop()
  desk.stop()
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

async function open(view: ViewId) {
  const account = { site: 'demo', name: 'fern', agent: 'a1', token: 'at_1' }
  desk = new Desk(account, { nodes: ['http://node/'], connect: site.connect, store: memoryStore(), onLogout() {} })
  lists = new Lists(desk)
  lists.selectView(view)
  void desk.start()
  await vi.advanceTimersByTimeAsync(1000)
}

const shown = () => lists.state.entries.map(({ session, row }) => `${session}: ${row?.text}`)

/** Returns the rows that a node lists for the current view, as many as the console has loaded. */
function onServer(): string[] {
  const { view, order, saved, entries } = lists.state
  const query = queryOf(filtersOf(view, saved) ?? {})
  query.set('sort', order)
  query.set('limit', String(entries.length || 1))
  return inboxPage(site.sessions.values(), query).lines.map(({ session, text }) => `${session}: ${text}`)
}

test('pushes add, update and remove rows without another request', async () => {
  setUp()
  for (const session of ['s1', 's2']) site.visitor(session, 'Hello', MINUTE)
  await open('waiting')
  const fetchSpy = vi.spyOn(site, 'fetch')
  expect(shown()).toEqual(['s1: Hello', 's2: Hello'])
  site.visitor('s3', 'Me too')
  site.visitor('s2', 'Still there')
  site.assign('s1', 'a2')
  await vi.advanceTimersByTimeAsync(600)
  expect(shown()).toEqual(['s2: Still there', 's3: Me too'])
  expect(fetchSpy).not.toHaveBeenCalled()
})

test('a long list loads only the visible rows, and knows its length', async () => {
  setUp()
  for (let at = 0; at < 1000; at++) site.visitor(`s${at}`, 'Hello', at * 1000)
  await open('waiting')
  expect(lists.state).toMatchObject({ total: 1000, isLoaded: true })
  expect(lists.state.entries.length).toBeLessThan(200)
  lists.setVisibleRange(600, 620)
  await vi.advanceTimersByTimeAsync(100)
  expect(lists.state.entries.length).toBeGreaterThan(620)
  expect(shown()).toEqual(onServer())
})

test('a list that failed to load is retried until the node responds', async () => {
  setUp()
  site.isDown = true
  site.visitor('s1', 'Hello')
  await open('all')
  expect(lists.state).toMatchObject({ isLoaded: false, hasFailed: true })
  site.isDown = false
  await vi.advanceTimersByTimeAsync(5000)
  expect(shown()).toEqual(['s1: Hello'])
})

test('rows of a shard without a leader stay in the list', async () => {
  setUp()
  for (const session of ['s1', 's2']) site.visitor(session, 'Hello', MINUTE)
  await open('waiting')
  site.unavailableSessions = ['s1']
  await vi.advanceTimersByTimeAsync(MINUTE)
  expect(shown()).toEqual(['s1: Hello', 's2: Hello'])
  site.unavailableSessions = []
  site.assign('s1', 'a2')
  await vi.advanceTimersByTimeAsync(3000)
  expect(shown()).toEqual(['s2: Hello'])
})

test("an agent's own conversations appear in their team's list", async () => {
  setUp()
  site.add('s1').team = 't1'
  site.visitor('s1', 'Hello')
  site.assign('s1')
  await open('team:t1')
  expect(shown()).toEqual(['s1: Hello'])
  desk.conversation('s1').sendMessage('Good day')
  await vi.advanceTimersByTimeAsync(100)
  expect(shown()).toEqual(['s1: Good day'])
})

test("the agent's conversations resolved today are listed newest first", async () => {
  setUp()
  for (const [session, ago] of [
    ['s1', 60 * 24],
    ['s2', 5],
    ['s3', 3],
  ] as const) {
    site.visitor(session, session, ago * MINUTE)
    site.assign(session, 'a1', ago * MINUTE)
    site.append(session, { kind: 'closed', by: { kind: 'agent', id: 'a1' } }, ago * MINUTE)
  }
  await open('mine')
  expect(lists.state.resolved.map(({ session }) => session)).toEqual(['s3', 's2'])
})

test.each([
  ['Asia/Shanghai', '2027-01-15T16:10:00Z'],
  ['America/New_York', '2027-01-15T05:10:00Z'],
])('"Resolved today" starts at midnight in the site zone %s', async (zone, tenPastMidnight) => {
  vi.setSystemTime(tenPastMidnight)
  setUp()
  site.desk = { ...site.desk, rules: { hours: { zone } } } as typeof site.desk
  for (const [session, ago] of Object.entries({ s1: 15 * MINUTE, s2: 5 * MINUTE })) {
    site.visitor(session, session, ago)
    site.assign(session, 'a1', ago)
    site.append(session, { kind: 'closed', by: { kind: 'agent', id: 'a1' } }, ago)
  }
  await open('mine')
  expect(lists.state.resolved.map(({ session }) => session)).toEqual(['s2'])
})

test("a mailbox's list gains its own new emails, and no others", async () => {
  setUp()
  const receive = (session: string, account: string) => {
    const link = { account, address: 'dee@example.org', queued: [], text_unit: 'chars' }
    site.add(session, {}, { channel: 'email', link })
    site.visitor(session, 'Hello')
  }
  receive('s1', 'care')
  await open('mailbox:care')
  receive('s2', 'billing')
  receive('s3', 'care')
  await vi.advanceTimersByTimeAsync(5000)
  expect(lists.state.entries.map(({ session }) => session)).toEqual(['s1', 's3'])
})

test("only teammates are shown as replying, and not after the node's notices stop", async () => {
  setUp()
  await open('all')
  const replying = [
    { session: 's1', agent: 'a1' },
    { session: 's2', agent: 'a2' },
  ]
  site.push({ inbox: { lines: [], replying } })
  await vi.advanceTimersByTimeAsync(1000)
  expect(lists.state.replying).toEqual({ s2: 'a2' })
  await vi.advanceTimersByTimeAsync(6000)
  expect(lists.state.replying).toEqual({})
})

test("pushes keep a partly loaded list equal to the server's", async () => {
  for (let seed = 1; seed <= SEEDS; seed++) {
    const random = setUp(seed)
    for (let at = 0; at < 400; at++) site.visitor(`s${at}`, 'Hello', Math.floor(random() * 1e6))
    await open('waiting')
    lists.setOrder(random() < 0.5 ? 'wait' : 'last')
    await vi.advanceTimersByTimeAsync(100)
    for (let step = 0; step < 40; step++) {
      const session = lists.state.entries[Math.floor(random() * 150)]?.session ?? 's1'
      if (random() < 0.5) site.visitor(session, `v${step}`)
      else site.assign(session, 'a2')
      if (random() < 0.2) site.append(`s${Math.floor(random() * 400)}`, { kind: 'queued', by: { kind: 'system' } })
      if (random() < 0.1) lists.setVisibleRange(0, Math.floor(random() * 400))
      await vi.advanceTimersByTimeAsync(600)
      expect(shown()).toEqual(onServer())
    }
    lists.stop()
    desk.stop()
  }
})

test.each(['all', 'waiting', 'mine'] as const)('the list "%s" converges on a faulty network', async view => {
  for (let seed = 1; seed <= SEEDS; seed++) {
    const random = setUp(seed)
    for (let at = 0; at < 300; at++) site.visitor(`s${at}`, 'Hello', Math.floor(random() * 1e6))
    await open(view)
    site.faults = { lostRequests: 0.1, lostResponses: 0.1 }
    for (let step = 0; step < 60; step++) {
      const session = `s${Math.floor(random() * 320)}`
      const agent = random() < 0.1 ? 'a1' : 'a2'
      const roll = random()
      if (roll < 0.4) site.visitor(session, `v${step}`)
      else if (roll < 0.6) site.assign(session, agent)
      else if (roll < 0.75) site.agent(session, `a${step}`, 0, agent)
      else if (roll < 0.85) site.append(session, { kind: 'closed', by: { kind: 'agent', id: agent } })
      else if (roll < 0.9) site.disconnect(random() < 0.3)
      else if (roll < 0.95) lists.setVisibleRange(0, Math.floor(random() * 300))
      else site.isDown = false
      await vi.advanceTimersByTimeAsync(random() * 1000)
    }
    site.isDown = false
    site.faults = { lostRequests: 0, lostResponses: 0 }
    await vi.advanceTimersByTimeAsync(2 * MINUTE)
    if (view === 'mine') {
      const mine = [...site.sessions.values()].filter(each => each.view.state === 'open' && each.view.agent === 'a1')
      expect(lists.state.entries.map(({ session }) => session).sort()).toEqual(
        mine.map(each => each.view.session).sort(),
      )
    } else {
      expect(shown()).toEqual(onServer())
      expect(shown().length).toBeGreaterThan(10)
    }
    lists.stop()
    desk.stop()
  }
})

test('spam that a push adds to Resolved leaves it, and returns once it is resolved', async () => {
  setUp()
  for (const session of ['s1', 's2']) site.visitor(session, 'Hello', MINUTE)
  await open('resolved')
  const mark = (spam: boolean) => {
    site.tickets = [{ session: 's2', number: 2, spam } as Ticket]
  }
  const close = (session: string) => site.append(session, { kind: 'closed', by: { kind: 'agent', id: 'a1' } })
  const settle = async () => {
    await vi.advanceTimersByTimeAsync(600)
    desk.tickets.setVisible(
      'list',
      lists.state.entries.flatMap(({ row }) => row ?? []),
    )
    await vi.advanceTimersByTimeAsync(20_000)
    return lists.state.entries.map(({ session }) => session).sort()
  }
  mark(true)
  for (const session of ['s1', 's2']) close(session)
  expect(await settle()).toEqual(['s1'])
  mark(false)
  site.visitor('s2', 'It is no spam')
  close('s2')
  expect(await settle()).toEqual(['s1', 's2'])
})
