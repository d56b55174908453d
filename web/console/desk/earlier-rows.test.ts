// Tests the lists that have a row for each conversation of a visitor.
import { afterEach, expect, test, vi } from 'vitest'
import type { LineView } from '../../protocol/agent-frames.ts'
import { memoryStore } from '../../protocol/store.ts'
import { runBulk } from '../bulk/runner.ts'
import { keepOrder } from '../list/keep-order.ts'
import { Screen } from '../screen.ts'
import { lineView } from '../testing/fake-inbox.ts'
import { type FakeSession, FakeSite } from '../testing/fake-site.ts'
import { Desk } from './desk.ts'
import { entryKey, Lists } from './lists.ts'
import type { Ticket } from './tickets.ts'
import type { ViewId } from './views.ts'

let site: FakeSite
let screen: Screen
/** The number of the last conversation of `s1`. Those before it are resolved, and the first is rated. */
let last: number
let isLastOpen: boolean

const advanceTime = (ms: number) => vi.advanceTimersByTimeAsync(ms)
const keys = () => screen.lists.state.entries.map(entryKey)

function line(conversation: number, score = conversation === 1 ? 5 : null): LineView {
  const state = isLastOpen && conversation === last ? 'waiting' : 'closed'
  const stored = lineView(site.sessions.get('s1') as FakeSession)
  return { ...stored, conversation, state, score, text: `Chat ${conversation}`, at_ms: stored.at_ms + conversation }
}

/** Returns one row on each page. */
function page(query: URLSearchParams) {
  const all = Array.from({ length: last }, (_, at) => line(last - at))
  const found = all.filter(({ state, score }) => (query.has('state') ? state === 'closed' : score))
  const at = Number(query.get('after') ?? 0)
  const lines = found.slice(at, at + 1)
  const earlier = lines
    .filter(({ conversation }) => conversation !== last)
    .map(({ session, conversation }) => ({
      session,
      conversation,
      last_seq: 2 * Number(conversation),
      number: conversation,
    }))
  return { lines, earlier, next: at + 1 < found.length ? String(at + 1) : null, total: null, partial: false }
}

/** A push has the session's last rating, whichever conversation it is for. */
const pushLast = () => site.push({ inbox: { lines: [line(last, 5)] } })

async function open(view: ViewId, count: number) {
  vi.useFakeTimers({ now: new Date('2027-01-15T12:00:00').getTime() })
  site = new FakeSite()
  last = count
  isLastOpen = false
  for (let n = 1; n <= count; n++) {
    site.visitor('s1', `Chat ${n}`, 60_000)
    site.append('s1', { kind: 'closed', by: { kind: 'agent', id: 'a1' } }, 60_000)
  }
  vi.stubGlobal('fetch', async (url: string, init: RequestInit) => {
    const { pathname, searchParams: query } = new URL(url)
    if (pathname === '/v1/inbox/lines') return Response.json({ lines: [line(last, 5)], partial: false })
    const isListed = pathname === '/v1/inbox' && (query.get('state') === 'closed' || query.has('rating_min'))
    return isListed ? Response.json(page(query)) : site.fetch(url, init)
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
  screen.openView(view)
  await advanceTime(1000)
}

afterEach(() => {
  screen.stop()
  vi.useRealTimers()
  vi.unstubAllGlobals()
})

test('Resolved keeps each chat of a visitor who returns', async () => {
  await open('resolved', 1)
  const before = screen.lists.state.entries
  last = 2
  isLastOpen = true
  pushLast()
  await advanceTime(100)
  expect(keys()).toEqual(['s1-1'])
  expect(keepOrder(before, screen.lists.state.entries).map(entryKey)).toEqual(['s1-1'])
  await advanceTime(5000)
  expect(screen.lists.state.entries.map(({ row }) => row?.earlier)).toEqual([{ number: 1, seq: 2 }])
  isLastOpen = false
  pushLast()
  for (const ms of [100, 5000]) {
    await advanceTime(ms)
    expect(screen.lists.state.entries.map(({ row }) => `${row?.text} ${row?.score}`)).toEqual([
      'Chat 2 null',
      'Chat 1 5',
    ])
  }
})

test('"Resolved today" has each chat of a visitor', async () => {
  await open('mine', 2)
  expect(screen.lists.state.resolved.map(entryKey)).toEqual(['s1', 's1-1'])
})

test('Ratings does not list a rating again with the next chat', async () => {
  await open('ratings', 2)
  pushLast()
  await advanceTime(100)
  expect(keys()).toEqual(['s1-1'])
})

test("a visitor's spam does not hide their earlier chat, but an erasure does", async () => {
  await open('resolved', 2)
  site.tickets = [{ session: 's1', number: 2, spam: true } as Ticket]
  screen.desk.tickets.setVisible(
    'list',
    screen.lists.state.entries.slice(0, 1).flatMap(({ row }) => row ?? []),
  )
  await advanceTime(20_000)
  expect(keys()).toEqual(['s1-1'])
  last = 0
  site.push({ inbox: { lines: [], gone: ['s1'] } })
  await advanceTime(100)
  expect(keys()).toEqual([])
})

test('the keyboard visits each chat, and opens an earlier one at its last message', async () => {
  await open('resolved', 3)
  const visited = ([1, 1, 1, 1, -1, -1] as const).map(by => {
    screen.moveSelection(by)
    return `${screen.activeKey} ${screen.route.seq}`
  })
  expect(visited).toEqual(['s1 null', 's1-2 4', 's1-1 2', 's1-1 2', 's1-2 4', 's1 null'])
  const seq = screen.desk.conversation('s1').loadBackTo(4)
  await advanceTime(1000)
  expect(await seq).toBe(3)
})

test('an earlier chat cannot be checked', async () => {
  await open('ratings', 2)
  await screen.selection.selectAll()
  screen.extendSelection(1)
  expect([screen.activeKey, screen.selection.state.sessions.size]).toEqual(['s1-1', 0])
})

test('a bulk action skips a visitor whose next chat was resolved after the check', async () => {
  await open('resolved', 1)
  screen.selection.toggle('s1')
  last = 2
  runBulk(screen, { kind: 'label', label: 'vip', on: true })
  await advanceTime(1000)
  expect(screen.bulk?.state.job).toMatchObject({ succeeded: 0, failures: [{ reason: 'changed' }] })
})
