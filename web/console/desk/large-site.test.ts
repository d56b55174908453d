// Tests that a console on a large site loads only what it shows, also with nodes that ignore the options for that.
import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { memoryStore } from '../../protocol/store.ts'
import { inboxCounts } from '../testing/fake-inbox.ts'
import { FakeSite } from '../testing/fake-site.ts'
import { Desk } from './desk.ts'
import { Lists } from './lists.ts'

let site: FakeSite
let desk: Desk
let lists: Lists

const advanceTime = (ms: number) => vi.advanceTimersByTimeAsync(ms)
const sessions = () => lists.state.entries.map(({ session }) => session)
const queries = (path: string) => site.urls.filter(url => url.pathname === `/v1/${path}`).map(url => url.search)

beforeEach(() => {
  vi.useFakeTimers({ now: 1_800_000_000_000 })
  site = new FakeSite()
  const seat = { state: 'online', reachable: true, open: 0, offered: 0, capacity: 6, teams: [] } as const
  for (let nth = 2; nth <= 1000; nth++)
    site.people.push({ agent: `a${nth}`, name: `Agent ${nth}`, role: 'agent', suspended: false })
  const seats = site.people.map(({ agent }) => ({ ...seat, agent }))
  site.desk = { ...site.desk, seats, teams: [{ team: 't1', name: 'Sales' }] }
  vi.stubGlobal('fetch', site.fetch)
})

afterEach(() => {
  lists.stop()
  desk.stop()
  vi.useRealTimers()
  vi.unstubAllGlobals()
})

async function open() {
  const account = { site: 'demo', name: 'fern', agent: 'a1', token: 'at_1' }
  desk = new Desk(account, { nodes: ['http://node/'], connect: site.connect, store: memoryStore(), onLogout() {} })
  lists = new Lists(desk)
  void desk.start()
  await advanceTime(6000)
  site.urls = []
}

test('polls request small cached responses, and do not reload the people or the lists', async () => {
  await open()
  await advanceTime(120_000)
  expect(new Set(queries('desk'))).toEqual(new Set(['?seats=mine&max_age_ms=1000']))
  expect(new Set(queries('inbox/counts'))).toEqual(new Set(['?summary=true&max_age_ms=1000']))
  expect(['agents', 'inbox', 'visitors/online'].flatMap(queries)).toEqual([])
})

/** Pushes the counts, and a desk with only the agent's own seat. */
function pushOverview(waiting: number) {
  const counts = { ...inboxCounts([]), waiting, partial: false, online_visitors: { count: 7, partial: false } }
  site.push({ inbox: { lines: [], counts } })
  site.push({ inbox: { lines: [], desk: { ...site.desk, seats: site.desk.seats.slice(0, 1), queued: waiting } } })
}

test('with a pushed overview, an idle console requests only what the benchmark imitates', async () => {
  await open()
  for (let waiting = 1; waiting <= 12; waiting++) {
    pushOverview(waiting)
    await advanceTime(30_000)
    expect([lists.state.viewCounts.site?.waiting, desk.state.site?.queued]).toEqual([waiting, waiting])
  }
  expect(lists.state.viewCounts.onlineVisitors).toEqual({ value: 7, accuracy: 'exact' })
  // See bench/src/crowd/console/polls.rs.
  const paths = new Set(site.urls.map(({ pathname }) => pathname.replace('/v1/', '')))
  expect(paths).toEqual(new Set(['inbox', 'agents', 'labels', 'attributes', 'me', 'sla', 'end-to-end']))
})

test.each([
  ['pushes stop', () => advanceTime(56_000)],
  [
    'the node cannot read them',
    () => {
      site.push({ inbox: { lines: [], counts: null } })
      site.push({ inbox: { lines: [], desk: null } })
    },
  ],
])('counts and desk are polled again when %s', async (_, cause) => {
  await open()
  pushOverview(3)
  await cause()
  await advanceTime(5000)
  expect([lists.state.viewCounts.site?.waiting, desk.state.site?.queued]).toEqual([0, 0])
})

test('a pushed desk does not replace the seats that are shown', async () => {
  await open()
  desk.watchSeats()
  await advanceTime(10)
  pushOverview(3)
  await advanceTime(5000)
  expect(desk.state.site?.seats).toHaveLength(1000)
  expect(queries('desk')).toEqual(['?seats=all', '?seats=all&max_age_ms=1000'])
})

test('all seats are loaded only while something shows them', async () => {
  await open()
  const stop = desk.watchSeats()
  await advanceTime(10)
  expect(desk.state.site?.seats).toHaveLength(1000)
  stop()
  await advanceTime(6000)
  expect(desk.state.site?.seats).toHaveLength(1)
})

test("the agent's own action shows at once, from responses newer than the action", async () => {
  site.visitor('s1', 'Hello')
  await open()
  void desk.take('s1', 1)
  await advanceTime(500)
  expect(lists.state.viewCounts.site).toMatchObject({ open: 1, waiting: 0 })
  expect(queries('inbox/counts')).toEqual(['?summary=true&max_age_ms=300'])
  expect(queries('desk')).toEqual(['?seats=mine'])
})

test('the visible list stays live', async () => {
  await open()
  lists.selectView('waiting')
  await advanceTime(100)
  site.visitor('s1', 'Hello')
  await advanceTime(600)
  expect(sessions()).toEqual(['s1'])
  site.assign('s1', 'a2')
  await advanceTime(600)
  expect(sessions()).toEqual([])
  expect(lists.state.viewCounts.onlineVisitors).toEqual({ value: 0, accuracy: 'exact' })
})

test('a conversation whose push is lost in a change of leader appears within seconds', async () => {
  await open()
  lists.selectView('waiting')
  await advanceTime(100)
  site.visitor('s1', 'Hello')
  site.changeLeader()
  await advanceTime(10_100)
  expect(sessions()).toEqual(['s1'])
})

test('the team of a conversation in no list is loaded once', async () => {
  await open()
  site.add('s1').team = 't1'
  site.visitor('s1', 'Hello')
  await advanceTime(600)
  expect(lists.teamOf('s1')).toBeNull()
  await advanceTime(10)
  expect(lists.teamOf('s1')).toBe('Sales')
  expect(queries('inbox/lines')).toHaveLength(1)
})
