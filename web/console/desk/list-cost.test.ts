// Tests that connecting and clicking on a list cost what they show, and that tickets which are not loaded still alert.
import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { accountKey } from '../../api/stored-drafts.ts'
import { memoryStore, type Store } from '../../protocol/store.ts'
import { Selection } from '../bulk/selection.ts'
import { type Alert, AlertTracker } from '../notifications/alerts.ts'
import { Screen } from '../screen.ts'
import { FakeSite } from '../testing/fake-site.ts'
import { Desk } from './desk.ts'
import { Lists } from './lists.ts'
import { OwnList } from './own-list.ts'
import { ownRisk } from './sla.ts'
import type { Ticket } from './tickets.ts'
import { filterView } from './views.ts'

const HOUR = 3_600_000
const account = { site: 'demo', name: 'fern', agent: 'a1', token: 'at_1' }

let site: FakeSite
let desk: Desk
let lists: Lists
let alerts: Alert[]
let isSignedOut: boolean

const advanceTime = (ms: number) => vi.advanceTimersByTimeAsync(ms)
const sessions = () => lists.state.entries.map(({ session }) => session)
const limits = () =>
  site.urls.filter(url => url.pathname === '/v1/inbox').map(url => Number(url.searchParams.get('limit')))
const loaded = () => [...new Set(site.urls.flatMap(url => /conversations\/(\w+)/.exec(url.pathname)?.[1] ?? []))]

beforeEach(() => {
  vi.useFakeTimers({ now: 1_800_000_000_000 })
  site = new FakeSite()
  vi.stubGlobal('fetch', site.fetch)
})

afterEach(() => {
  lists.stop()
  desk.stop()
  vi.useRealTimers()
  vi.unstubAllGlobals()
})

/** `t0` has waited longest. */
function addTickets(count: number, isOwned = true) {
  for (let at = 0; at < count; at++) {
    site.add(`t${at}`, {}, { channel: 'email' })
    site.visitor(`t${at}`, 'Where is my parcel?', HOUR - at)
    if (isOwned) site.assign(`t${at}`, 'a1', HOUR - at)
  }
}

function start(store: Store = memoryStore()) {
  isSignedOut = false
  const onLogout = () => {
    isSignedOut = true
  }
  desk = new Desk(account, { nodes: ['http://node/'], connect: site.connect, store, onLogout })
  lists = new Lists(desk)
  alerts = []
  const tracker = new AlertTracker()
  const check = () =>
    alerts.push(...tracker.update(desk.state, lists.state), ...tracker.updateTotals(lists.state, Date.now()))
  desk.subscribe(check)
  lists.subscribe(check)
  void desk.start()
}

async function open(store?: Store) {
  start(store)
  await advanceTime(6000)
}

test('connecting with 2,000 tickets loads the live chat and two pages of rows, once', async () => {
  addTickets(2000)
  site.visitor('chat', 'Hello', 2 * HOUR)
  site.assign('chat', 'a1', 2 * HOUR)
  await open()
  expect(loaded()).toEqual(['chat'])
  // The newest, those resolved today, the longest waiting, the chats, the check for changes, and the unread count.
  expect(limits().sort((a, b) => b - a)).toEqual([50, 30, 30, 30, 1, 1])
  expect(site.requests.filter(({ path }) => path === 'me')).toHaveLength(1)
  expect(sessions().slice(0, 3)).toEqual(['chat', 't0', 't1'])
  expect(lists.state).toMatchObject({ isLoaded: true, total: 2001, ownCount: 2001 })
  lists.setVisibleRange(100, 120)
  await advanceTime(100)
  expect(sessions().slice(1, 121)).toEqual(Array.from({ length: 120 }, (_, at) => `t${at}`))
  expect(alerts).toEqual([])
})

/** Gives each request a round trip on one of six connections. */
function slowDown(roundTrip_ms: number) {
  const freeAt = Array.from({ length: 6 }, () => 0)
  vi.stubGlobal('fetch', async (...args: Parameters<FakeSite['fetch']>) => {
    const doneAt = Math.max(Date.now(), freeAt.shift() ?? 0) + roundTrip_ms
    freeAt.push(doneAt)
    await new Promise(resolve => setTimeout(resolve, doneAt - Date.now()))
    return site.fetch(...args)
  })
}

test.each([20, 2000])('with %i tickets, rows take one round trip and their subjects a second', async count => {
  addTickets(count)
  site.tickets = [{ session: 't0', number: 1, subject: 'Parcel' }] as unknown as Ticket[]
  slowDown(80)
  // A socket needs two round trips for its welcome, and the list must not wait for it.
  site.connect = () => ({ send() {}, close() {} })
  start()
  desk.tickets.markOpened()
  lists.subscribe(({ entries }) =>
    desk.tickets.setVisible(
      'list',
      entries.slice(0, 15).flatMap(({ row }) => row ?? []),
    ),
  )
  await advanceTime(90)
  expect(sessions()[0]).toBe('t0')
  await advanceTime(80)
  expect(desk.tickets.get('t0')?.subject).toBe('Parcel')
})

/** An answered chat that is on neither the page of the newest nor that of the longest waits. */
function addOldChat(channel: 'web' | 'app') {
  site.add('chat', {}, { channel })
  site.assign('chat', 'a1', 2 * HOUR)
}

/** Collects each different start of the list. */
function watchFirstRows() {
  const seen = new Set<string>()
  lists.subscribe(({ entries, order }) => entries.length > 1 && seen.add(`${order} ${sessions().slice(0, 2)}`))
  return seen
}

test('an old live chat is among the first rows that are shown', async () => {
  addTickets(200)
  addOldChat('web')
  slowDown(80)
  start()
  const seen = watchFirstRows()
  await advanceTime(90)
  expect(sessions()[0]).toBe('chat')
  await advanceTime(6000)
  expect([...seen]).toEqual(['wait chat,t0'])
  expect(lists.state.isSettled).toBe(true)
})

test('after a reload with an SLA, the first order is the final one', async () => {
  const stored = new Map<string, string>()
  vi.stubGlobal('localStorage', { getItem: (key: string) => stored.get(key) ?? null, setItem: stored.set.bind(stored) })
  addTickets(200)
  addOldChat('app')
  const answer = site.fetch
  site.fetch = async (...args) => {
    const response = await answer(...args)
    if (String(args[0]).endsWith('/sla')) return Response.json({ first_response_seconds: 60, teams: [], channels: [] })
    if (!String(args[0]).includes('inbox/counts')) return response
    return Response.json({ ...(await response.json()), mailboxes: [{ mailbox: 'care', title: 'Care' }] })
  }
  slowDown(80)
  await open()
  lists.stop()
  desk.stop()
  site.urls.length = 0
  start()
  const seen = watchFirstRows()
  await advanceTime(6000)
  expect([...seen]).toEqual(['due chat,t0'])
  expect(site.urls.filter(url => url.searchParams.get('sort') === 'wait')).toEqual([])
})

test('the rows stay while a long list loads in the order of due times', async () => {
  addTickets(200)
  await open()
  slowDown(80)
  const own = new OwnList(desk, 'wait', () => {})
  void own.load()
  await advanceTime(90)
  const { rows } = own.inOrder('wait')
  own.update('due')
  expect(own.inOrder('due').rows).toBe(rows)
  await advanceTime(90)
  expect(own.inOrder('due')).not.toBe(own.inOrder('wait'))
})

test('a search loads one page of hits, and the rest when the agent scrolls to its end or selects all', async () => {
  addTickets(80, false)
  await open()
  const searches = () =>
    site.urls.filter(url => url.pathname === '/v1/search').map(url => url.searchParams.get('limit'))
  lists.selectView(filterView({ q: 'parcel' }))
  await advanceTime(100)
  lists.setVisibleRange(0, 20)
  await advanceTime(10_000)
  expect([sessions().length, new Set(searches())]).toEqual([30, new Set(['30'])])
  lists.setVisibleRange(10, 30)
  await advanceTime(100)
  expect(sessions()).toHaveLength(80)
  await advanceTime(10_000)
  expect(sessions()).toHaveLength(80)

  lists.selectView(filterView({ q: 'where' }))
  await advanceTime(100)
  expect(sessions()).toHaveLength(30)
  const selection = new Selection(desk, lists)
  void selection.selectAll()
  await advanceTime(100)
  expect([selection.state.sessions.size, selection.state.all]).toEqual([80, 'selected'])
})

test('the unread count includes tickets that are not loaded, and follows reading and transfers', async () => {
  addTickets(200)
  await open()
  expect([lists.state.ownRows.length, lists.state.ownUnread]).toEqual([80, 200])
  const conversation = desk.conversation('t100')
  await advanceTime(100)
  conversation.markRead()
  // The fake site does not store cursors.
  const stored = site.sessions.get('t100')
  if (stored) stored.view = { ...stored.view, agent_cursor: { received: 2, read: 2 } }
  site.assign('t101', 'a2')
  await advanceTime(6000)
  expect(lists.state.ownUnread).toBe(198)
  site.isDown = true
  await advanceTime(20_000)
  expect(lists.state.ownUnread).toBe(198)
})

test('a ticket that becomes at risk behind the loaded rows is counted, and alerts once', async () => {
  addTickets(200)
  for (const [at, stored] of [...site.sessions.values()].entries()) {
    const warn_ms = Date.now() + (at === 100 ? 60_000 : HOUR)
    stored.sla = { target: 'first_response', warn_ms, due_ms: Date.now() + 2 * HOUR + at }
  }
  await open()
  site.visitor('t199', 'Any news?')
  await advanceTime(10_000)
  const risk = () => ownRisk(lists.state.ownRows, lists.state.ownTotals, Date.now())
  expect(risk().count).toBe(0)
  alerts = []
  await advanceTime(120_000)
  expect(lists.state.ownRows.map(({ session }) => session)).not.toContain('t100')
  expect([risk(), alerts]).toEqual([{ count: 1, first: 't100' }, [{ kind: 'more_at_risk', session: 't100' }]])
})

test('a label on an unread ticket is silent, and its next question is not', async () => {
  addTickets(200)
  await open()
  for (const session of ['t0', 't100']) site.append(session, { kind: 'label', label: 'vip' })
  await advanceTime(1000)
  expect(lists.row('t100')?.labels).toEqual(['vip'])
  expect(alerts).toEqual([])
  site.visitor('t100', 'Where is my parcel?')
  await advanceTime(1000)
  expect(alerts).toEqual([{ kind: 'message', session: 't100' }])
})

test('a change between the first list and the subscription is not lost', async () => {
  const { connect } = site
  site.connect = (...args) => {
    site.isDown = true
    setTimeout(() => {
      site.isDown = false
      addTickets(1)
      site.visitor('t0', 'Any news?')
    }, 50)
    site.connect = connect
    return connect(...args)
  }
  await open()
  expect(lists.state.entries.map(({ row }) => row?.text)).toEqual(['Any news?'])
})

test.each([3, 200])('a question in one of %i tickets alerts without loading it, also after a gap', async count => {
  addTickets(count)
  await open()
  site.visitor('t1', 'Any news?')
  await advanceTime(600)
  expect(lists.state.ownRows.find(({ session }) => session === 't1')).toMatchObject({ unread: 2, text: 'Any news?' })
  site.disconnect()
  site.visitor('t2', 'Hello?')
  await advanceTime(10_000)
  expect(alerts).toEqual(['t1', 't2'].map(session => ({ kind: 'message', session })))
  expect(loaded()).toEqual([])
})

test('a ticket that is shown gets its events, and is not loaded again after a reconnect', async () => {
  addTickets(3)
  await open()
  const conversation = desk.conversation('t1')
  await advanceTime(100)
  site.visitor('t1', 'Any news?')
  await advanceTime(10)
  expect(conversation.row?.text).toBe('Any news?')
  conversation.markRead()
  await advanceTime(1000)
  expect(alerts).toEqual([{ kind: 'message', session: 't1' }])
  site.urls = []
  site.disconnect()
  await advanceTime(2000)
  expect([desk.state.connection, loaded()]).toEqual(['online', []])
})

test('a ticket that was assigned during a gap appears, although an older copy is cached', async () => {
  addTickets(1, false)
  await open()
  desk.conversation('t0')
  await advanceTime(100)
  site.disconnect()
  site.assign('t0')
  await advanceTime(2000)
  expect([sessions(), alerts]).toEqual([['t0'], [{ kind: 'assigned', session: 't0' }]])
})

test("an earlier page's unsent reply is sent without showing its ticket", async () => {
  addTickets(1)
  const store = memoryStore()
  const who = { visitor: 'a1', session: 't0', token: '' }
  const entry = { device: 'd-old', n: 1, cid: 'c1', body: { text: 'On its way' }, at: Date.now(), who }
  await store.write([[['unsent', `${accountKey(account)}/t0`, 'd-old', 1], entry]])
  await open(store)
  expect(site.sessions.get('t0')?.events.at(-1)?.text).toBe('On its way')
})

test('a conversation loads again after a node lacked the route, but not if it does not exist', async () => {
  addTickets(1)
  await open()
  vi.stubGlobal('fetch', async () => Response.json({ detail: 'no such path' }, { status: 404 }))
  const conversation = desk.conversation('t0')
  await advanceTime(100)
  expect(conversation.state.isNotFound).toBe(false)
  vi.stubGlobal('fetch', site.fetch)
  const unknown = desk.conversation('unknown')
  await advanceTime(5000)
  expect([conversation.row?.text, unknown.state.isNotFound]).toEqual(['Where is my parcel?', true])
})

test('a click on the queue loads one page, and a click on the own list none of its rows', async () => {
  addTickets(500, false)
  await open()
  site.urls = []
  lists.selectView('waiting')
  lists.setVisibleRange(0, 22)
  await advanceTime(1000)
  expect(limits()).toEqual([30])
  expect(lists.state.total).toBe(500)
  site.urls = []
  lists.selectView('mine')
  await advanceTime(1000)
  expect(site.urls.map(url => url.searchParams.get('state')).filter(Boolean)).toEqual(['closed'])
})

test('resolving a ticket that its reply has moved past the loaded rows opens the next one', async () => {
  addTickets(100)
  await open()
  const screen = new Screen(desk, lists)
  screen.openView('all')
  screen.select('t0')
  desk.conversation('t0')
  await advanceTime(1000)
  site.agent('t0', 'On its way')
  await advanceTime(1000)
  expect(sessions()).not.toContain('t0')
  screen.resolve()
  expect(screen.state.activeSession).toBe('t1')
})

test('a viewer stays signed in when the socket refuses them before their role is known', async () => {
  site.people = site.people.map(person => ({ ...person, role: 'viewer' }))
  vi.stubGlobal('fetch', async (url: string, init?: RequestInit) => {
    await new Promise(resolve => setTimeout(resolve, 50))
    return site.fetch(url, init)
  })
  site.connect = (_, events) => {
    const error = { code: 'unauthorized', message: 'viewers cannot open a real-time connection' }
    setTimeout(() => events.onOpen())
    return { close() {}, send: () => void setTimeout(() => events.onFrame(JSON.stringify({ id: 1, error }))) }
  }
  await open()
  expect([isSignedOut, desk.state.connection, desk.state.isSeatLoaded]).toEqual([false, 'online', true])
})

test('a chat that its visitor ends leaves the list without being loaded again', async () => {
  site.visitor('chat', 'Hello')
  site.assign('chat')
  await open()
  site.urls.length = 0
  // The event overtakes the change of the list.
  const by = { kind: 'visitor', id: 'v-chat' } as const
  site.push({ event: { session: 'chat', seq: 3, ts: Date.now(), kind: 'closed', by } })
  await advanceTime(500)
  expect([sessions(), loaded()]).toEqual([[], []])
})
