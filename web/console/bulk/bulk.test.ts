import { afterEach, expect, test, vi } from 'vitest'
import type { Role } from '../../api/types.ts'
import { memoryStore } from '../../protocol/store.ts'
import { Desk } from '../desk/desk.ts'
import { Lists } from '../desk/lists.ts'
import { Screen } from '../screen.ts'
import { FakeSite, ticketRules } from '../testing/fake-site.ts'
import { CONCURRENCY, eligibleFor, runBulk, runnerOf } from './runner.ts'

let site: FakeSite
let screen: Screen
/** Lets a test replace the site's response to a write. */
let intercept: (url: string) => Response | undefined
let inFlight: { now: number; max: number }

const advanceTime = (ms: number) => vi.advanceTimersByTimeAsync(ms)
const checked = () => [...screen.selection.state.sessions]
const closed = () => [...site.sessions.values()].filter(({ view }) => view.state === 'closed').length

/** Opens the queue, in which the visitors `s0`, `s1` and so on wait in that order. */
async function openQueue(count: number, role: Role = 'supervisor') {
  vi.useFakeTimers({ now: 1_800_000_000_000 })
  site = new FakeSite()
  site.people = site.people.map(person => ({ ...person, role }))
  for (let at = 0; at < count; at++) site.visitor(`s${at}`, 'Hello', count - at)
  intercept = () => undefined
  inFlight = { now: 0, max: 0 }
  vi.stubGlobal('fetch', async (url: string, init: RequestInit) => {
    if (init.method !== 'POST') return site.fetch(url, init)
    inFlight.max = Math.max(inFlight.max, ++inFlight.now)
    const response = intercept(url) ?? (await site.fetch(url, init))
    inFlight.now--
    return response
  })
  const account = { site: 'demo', name: 'fern', agent: 'a1', token: 'at_1' }
  const desk = new Desk(account, {
    nodes: ['http://node/'],
    connect: site.connect,
    store: memoryStore(),
    onLogout() {},
  })
  screen = new Screen(desk, new Lists(desk))
  void desk.start()
  screen.openView('waiting')
  await advanceTime(500)
}

async function selectAll() {
  void screen.selection.selectAll()
  await advanceTime(100)
}

afterEach(() => {
  screen.stop()
  vi.useRealTimers()
  vi.unstubAllGlobals()
})

test('a selection supports ranges, and drops rows that leave the view', async () => {
  await openQueue(6)
  screen.select('s1')
  screen.extendSelection(1)
  screen.selection.extendTo('s4', screen.selection.anchor, screen.lists.state.entries)
  screen.selection.toggle('s3')
  expect(checked()).toEqual(['s1', 's2', 's4'])
  site.assign('s2', 'a2')
  await advanceTime(1000)
  expect(checked()).toEqual(['s1', 's4'])
  screen.openView('all')
  await advanceTime(0)
  expect(checked()).toEqual([])
})

test('select all covers unloaded rows, and skips those that changed since', async () => {
  await openQueue(250)
  await selectAll()
  expect(checked()).toHaveLength(250)
  site.assign('s240', 'a2')
  site.visitor('late', 'Hello')
  runBulk(screen, { kind: 'resolve' })
  await advanceTime(2000)
  expect(runnerOf(screen).state.job).toMatchObject({
    succeeded: 249,
    failures: [{ session: 's240', reason: 'changed' }],
  })
  expect([closed(), inFlight.max]).toEqual([249, CONCURRENCY])
})

test.each(['email', 'web'] as const)(
  'a conversation by %s stays open if its customer has written since it was checked',
  async channel => {
    await openQueue(0)
    for (const session of ['quiet', 'writes', 'read']) {
      site.add(session, {}, { channel })
      site.visitor(session, 'Thanks')
    }
    await advanceTime(1000)
    screen.selection.toggle('quiet')
    screen.selection.toggle('writes')
    await advanceTime(2000)
    for (const session of ['writes', 'read']) site.visitor(session, 'Please also cancel my order')
    await advanceTime(2000)
    screen.selection.toggle('read')
    await advanceTime(2000)
    runBulk(screen, { kind: 'label', label: 'done', on: true })
    await advanceTime(500)
    runBulk(screen, { kind: 'resolve' })
    await advanceTime(500)
    expect(runnerOf(screen).state.job?.failures).toMatchObject([{ session: 'writes', reason: 'new_message' }])
    expect(closed()).toBe(2)
  },
)

test('a rate limit pauses every worker, and cancel ends the job', async () => {
  await openQueue(20)
  await selectAll()
  let writes = 0
  intercept = () => (++writes > 8 ? Response.json({ retry_after_ms: 30_000 }, { status: 429 }) : undefined)
  runBulk(screen, { kind: 'resolve' })
  await advanceTime(29_000)
  expect(writes).toBeLessThanOrEqual(8 + CONCURRENCY)
  runnerOf(screen).cancel()
  await advanceTime(1000)
  expect(runnerOf(screen).state.job).toMatchObject({ status: 'ended', succeeded: 8, failures: [] })
  expect(closed()).toBe(8)
})

test("a short rate limit pauses for a second, which leaves room for the agent's replies", async () => {
  await openQueue(20)
  await selectAll()
  let writes = 0
  intercept = () => (++writes === 1 ? Response.json({ retry_after_ms: 50 }, { status: 429 }) : undefined)
  runBulk(screen, { kind: 'resolve' })
  await advanceTime(900)
  expect(writes).toBeLessThanOrEqual(2 * CONCURRENCY)
  await advanceTime(2000)
  expect(runnerOf(screen).state.job).toMatchObject({ status: 'ended', succeeded: 20, failures: [] })
})

test('failures are listed with their reasons, and temporary ones can be retried', async () => {
  await openQueue(3)
  await selectAll()
  intercept = url => {
    if (url.includes('/s0/')) return Response.json({ detail: 'too many labels' }, { status: 422 })
    return url.includes('/s1/') ? Response.json({}, { status: 503 }) : undefined
  }
  runBulk(screen, { kind: 'label', label: 'spam', on: true })
  await advanceTime(10_000)
  expect(runnerOf(screen).state.job?.failures).toMatchObject([
    { session: 's0', reason: 'refused', detail: 'too many labels' },
    { session: 's1', reason: 'network' },
  ])
  intercept = () => undefined
  runnerOf(screen).retryFailed()
  await advanceTime(100)
  expect([...site.sessions.values()].map(({ view }) => view.labels)).toEqual([[], ['spam'], ['spam']])
  screen.openView('all')
  await advanceTime(100)
  expect(runnerOf(screen).state.job).toBeNull()
})

test('an agent can take queued conversations, but cannot resolve them', async () => {
  await openQueue(2, 'agent')
  await selectAll()
  expect([eligibleFor(screen, 'resolve'), eligibleFor(screen, 'transfer')]).toEqual([[], ['s0', 's1']])
  runBulk(screen, { kind: 'transfer', to: { agent: 'a1' } })
  await advanceTime(500)
  expect(screen.desk.state.mine).toHaveLength(2)
})

async function openTicketQueue() {
  await openQueue(0, 'agent')
  site.desk = { ...site.desk, rules: ticketRules() }
  for (const session of ['t0', 't1', 't2']) {
    site.add(session, {}, { channel: 'email' })
    site.visitor(session, 'Hello')
  }
  void screen.desk.refresh()
  await advanceTime(1000)
}

test.each([
  [{ kind: 'transfer', to: { agent: 'a2' } }, { agent: 'a2' }],
  [
    { kind: 'transfer', to: { team: 'g1' } },
    { state: 'waiting', last_agent: 'a1' },
  ],
  [{ kind: 'snooze', until: 1_900_000_000_000 }, { state: 'snoozed' }],
] as const)('an agent applies %j to queued tickets', async (action, view) => {
  await openTicketQueue()
  await selectAll()
  runBulk(screen, action)
  await advanceTime(1000)
  expect(runnerOf(screen).state.job).toMatchObject({ succeeded: 3, failures: [] })
  expect([...site.sessions.values()].map(each => each.view)).toMatchObject([view, view, view])
})

test("an agent takes over a teammate's tickets", async () => {
  await openTicketQueue()
  for (const session of site.sessions.keys()) site.assign(session, 'a2')
  screen.openView('all')
  await advanceTime(1000)
  await selectAll()
  runBulk(screen, { kind: 'transfer', to: { agent: 'a1' } })
  await advanceTime(1000)
  expect([...site.sessions.values()].map(({ view }) => view.agent)).toEqual(['a1', 'a1', 'a1'])
})

test.each([
  [{ kind: 'transfer', to: { agent: 'a2' } }, 'transfer'],
  [{ kind: 'transfer', to: {} }, 'transfer'],
  [{ kind: 'snooze', until: 1_900_000_100_000 }, 'events'],
] as const)('an agent applies %j to their snoozed tickets', async (action, route) => {
  await openTicketQueue()
  await selectAll()
  runBulk(screen, { kind: 'snooze', until: 1_900_000_000_000 })
  await advanceTime(1000)
  screen.openView('snoozed')
  await advanceTime(1000)
  await selectAll()
  const routes: (string | undefined)[] = []
  intercept = url => {
    routes.push(url.split('/').at(-1))
    return Response.json({})
  }
  runBulk(screen, action)
  await advanceTime(1000)
  expect(routes).toEqual([route, route, route])
})
