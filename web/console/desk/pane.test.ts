// Counts the requests that a displayed conversation causes.
import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { memoryStore } from '../../protocol/store.ts'
import { Screen } from '../screen.ts'
import { FakeSite } from '../testing/fake-site.ts'
import { mockInstantHashes } from '../testing/instant-hashes.ts'
import { Desk } from './desk.ts'
import { Lists } from './lists.ts'
import type { Part } from './pane.ts'
import type { Ticket } from './tickets.ts'

const PARTS: Part[] = ['emails', 'customer', 'ticket', 'presence', 'sla']
const CUSTOMER = 'conversations/s1/customer'

let site: FakeSite
let desk: Desk

const advanceTime = (ms: number) => vi.advanceTimersByTimeAsync(ms)

/** The requests about conversations since the last call. A pane request is shown as its parts. */
function takeRequests(): string[] {
  const urls = site.urls.splice(0).filter(({ pathname }) => /conversations|tickets/.test(pathname))
  return urls.map(({ pathname, searchParams }) => searchParams.get('include') ?? pathname.replace(/.*\//, ''))
}

/** Does what `ConversationPane` does when it appears. */
async function show() {
  const conversation = desk.conversation('s1')
  const stops = PARTS.map(part => conversation.pane.watch(part))
  void conversation.open()
  conversation.subscribe(() => desk.tickets.setVisible('conversation', conversation.row ? [conversation.row] : []))
  await advanceTime(1000)
  const hide = () => {
    for (const stop of stops) stop()
  }
  return { conversation, hide }
}

beforeEach(async () => {
  vi.useFakeTimers()
  mockInstantHashes()
  site = new FakeSite()
  vi.stubGlobal('fetch', site.fetch)
  const link = { account: 'care', address: 'mia@home.example', queued: [], text_unit: 'bytes' }
  site.add('s1', {}, { channel: 'email', link })
  site.visitor('s1', 'My tent leaks')
  site.tickets = [
    { session: 's1', number: 7, turn: 'owed', linked: ['forward', 'other'] },
    { session: 'forward', side: true, linked: ['s1'] },
  ] as unknown as Ticket[]
  site.fixed.set('conversations/s1/emails', { emails: [], thread: null, next: null })
  site.fixed.set(CUSTOMER, { scope: 'session' })
  const account = { site: 'demo', name: 'fern', agent: 'a1', token: 'at_1' }
  desk = new Desk(account, { nodes: ['http://node/'], connect: site.connect, store: memoryStore(), onLogout() {} })
  void desk.start()
  await advanceTime(1000)
})

afterEach(() => {
  desk.stop()
  vi.useRealTimers()
  vi.unstubAllGlobals()
})

async function showOwn() {
  site.assign('s1')
  const shown = await show()
  // The desk polls conversations that are unread.
  shown.conversation.markRead()
  takeRequests()
  return shown
}

test('opening a ticket takes one request', async () => {
  const { conversation } = await show()
  expect(takeRequests()).toEqual([`conversation,${PARTS}`])
  expect(conversation.state).toMatchObject({
    items: [{ text: 'My tent leaks' }],
    customer: { scope: 'session' },
    emails: { address: 'mia@home.example' },
    ticket: { sides: ['forward'] },
    presence: { visitors: [] },
  })
  expect(desk.tickets.get('s1')?.number).toBe(7)
})

test('a reply is followed by one request, without the customer', async () => {
  const { conversation } = await showOwn()
  conversation.sendMessage('We will replace it.')
  await advanceTime(6000)
  expect(takeRequests()).toEqual(['events', 'conversation,emails,ticket,sla'])
})

test("a merge loads the customer's other conversations again", async () => {
  await showOwn()
  site.append('s1', { kind: 'note', from: { kind: 'system' }, cid: '$merged_here', text: 'Merged.' })
  await advanceTime(1000)
  expect(takeRequests()).toEqual([expect.stringContaining('customer')])
})

test('an event that overtakes a response makes its parts load again', async () => {
  const { conversation } = await showOwn()
  vi.stubGlobal('fetch', async (url: string, init?: RequestInit) => {
    const response = await site.fetch(url, init)
    if (conversation.head === 3) site.visitor('s1', 'And a pole is missing')
    return response
  })
  site.visitor('s1', 'Any news?')
  await advanceTime(1000)
  expect(takeRequests()).toEqual(Array(2).fill('conversation,emails,customer,ticket,sla'))
})

test('taking and resolving a chat use the view that they return', async () => {
  site.visitor('s2', 'Hello')
  const conversation = desk.conversation('s2')
  await advanceTime(1000)
  takeRequests()
  void desk.take('s2', 1).then(() => conversation.markRead())
  await advanceTime(1000)
  expect(conversation.isMine).toBe(true)
  void desk.resolve('s2')
  await advanceTime(1000)
  expect(conversation.state.view).toMatchObject({ state: 'closed', conversation: null })
  expect(takeRequests()).toEqual(['take', 'close'])
})

/** Assigns a chat whose earlier events the socket has not delivered. Its row is visible. */
async function assignChat() {
  site.visitor('s2', 'Hello')
  site.tickets.push({ session: 's2', number: 8, turn: 'owed' } as Ticket)
  desk.online.setVisible(['s2'])
  site.assign('s2')
  await advanceTime(100)
  const conversation = desk.conversation('s2')
  const showRow = () => desk.tickets.setVisible('list', conversation.row ? [conversation.row] : [])
  conversation.subscribe(showRow)
  showRow()
  conversation.markRead()
  return conversation
}

test('a chat takes one request for its row, one for its customer, and none when it ends', async () => {
  const conversation = await assignChat()
  await advanceTime(1000)
  for (const part of ['customer', 'ticket', 'presence'] as const) conversation.pane.watch(part)
  await advanceTime(3000)
  site.append('s2', { kind: 'closed', by: { kind: 'visitor', id: 'v-s2' } })
  await advanceTime(5000)
  expect(site.urls.filter(({ pathname }) => pathname.endsWith('online'))).toEqual([])
  expect(takeRequests()).toEqual(['conversation,ticket,presence', 'customer'])
  expect(conversation.state.view).toEqual(site.sessions.get('s2')?.view)
  expect(desk.tickets.get('s2')).toMatchObject({ number: 8, turn: 'theirs' })
})

test('a chat that an agent resolves names them without a request', async () => {
  await assignChat()
  await advanceTime(4000)
  takeRequests()
  site.append('s2', { kind: 'closed', by: { kind: 'agent', id: 'a1' } })
  await advanceTime(1000)
  expect([desk.tickets.get('s2')?.resolved_by, takeRequests()]).toEqual(['a1', []])
})

test('a chat that is closed as spam loads its ticket again', async () => {
  vi.stubGlobal('document', { hidden: true })
  await assignChat()
  await advanceTime(4000)
  site.tickets = [{ session: 's2', number: 8, spam: true } as Ticket]
  site.append('s2', { kind: 'attribute', name: '$status', value: 'spam' })
  site.append('s2', { kind: 'closed', by: { kind: 'agent', id: 'a1' } })
  await advanceTime(6000)
  expect(desk.tickets.get('s2')?.spam).toBe(true)
})

test('a click sends the one request for a conversation before its pane renders', async () => {
  const screen = new Screen(desk, new Lists(desk))
  takeRequests()
  const fetch = vi.fn(site.fetch)
  vi.stubGlobal('fetch', fetch)
  screen.select('s1')
  // A render takes one turn of the microtask queue.
  await null
  expect(fetch).toHaveBeenCalledOnce()
  const { pane } = desk.conversation('s1')
  for (const part of PARTS) if (part !== 'sla') pane.watch(part)
  void desk.conversation('s1').open()
  await advanceTime(1000)
  expect(takeRequests()).toEqual(['conversation,customer,emails,ticket,presence'])
  expect(pane.values.ticket?.ticket.number).toBe(7)
})

test('a part that is hidden and shown again during its request is loaded', async () => {
  const conversation = desk.conversation('s1')
  const hide = conversation.pane.watch('customer')
  void conversation.open()
  await advanceTime(0)
  hide()
  conversation.pane.watch('customer')
  await advanceTime(1000)
  expect(conversation.pane.values.customer).toEqual({ scope: 'session' })
})

test('a chat that is opened later loads its parts again', async () => {
  const { pane } = await assignChat()
  await advanceTime(4000)
  takeRequests()
  pane.watch('presence')
  await advanceTime(1000)
  expect([pane.isPreloaded, takeRequests()]).toEqual([false, ['presence']])
})

test('a chat that the system closes is loaded again', async () => {
  await assignChat()
  await advanceTime(4000)
  takeRequests()
  site.append('s2', { kind: 'closed', by: { kind: 'system' }, reason: 'merged' })
  await advanceTime(1000)
  expect(takeRequests()).toEqual(['conversation', 'tickets'])
})

test('an event that the first response includes causes no second request', async () => {
  vi.stubGlobal('fetch', async (url: string, init?: RequestInit) => {
    if (url.includes('s2/pane') && site.sessions.get('s2')?.view.head === 2) site.visitor('s2', 'Anyone?')
    await new Promise(resolve => setTimeout(resolve, 30))
    return site.fetch(url, init)
  })
  const conversation = await assignChat()
  await advanceTime(1000)
  expect([conversation.head, takeRequests()]).toEqual([3, ['conversation,ticket,presence']])
})

test('a missing part is retried alone, and delays nothing else', async () => {
  site.missingParts = ['customer']
  const { conversation } = await show()
  expect([conversation.state.items.length, conversation.state.customer]).toEqual([1, undefined])
  expect(takeRequests().slice(1)).toEqual(['customer'])
  site.missingParts = []
  await advanceTime(7000)
  expect(takeRequests()).toEqual(['customer'])
  expect(conversation.state.customer).toEqual({ scope: 'session' })
})

test('the parts load after an outage, without a flood of retries', async () => {
  let attempts = 0
  vi.stubGlobal('fetch', (url: string, init?: RequestInit) => {
    if (!url.includes('/pane')) return site.fetch(url, init)
    attempts++
    return Promise.resolve(Response.json({}, { status: 503 }))
  })
  const { conversation } = await show()
  await advanceTime(9000)
  expect(attempts).toBeLessThanOrEqual(4)
  vi.stubGlobal('fetch', site.fetch)
  await advanceTime(4000)
  expect(conversation.state).toMatchObject({ customer: { scope: 'session' }, ticket: { sides: ['forward'] } })
})

/** Answers as a node that has no pane route. */
function removeRoute() {
  const error = { code: 'not_found', message: 'no such path' }
  vi.stubGlobal('fetch', async (url: string, init?: RequestInit) =>
    url.includes('/pane') ? Response.json({ error }, { status: 404 }) : site.fetch(url, init),
  )
}

test('a node without the route only delays a conversation, and loses no draft or reply', async () => {
  removeRoute()
  site.assign('s1')
  const { conversation } = await show()
  desk.drafts.setText('s1', 'note', 'Ask the warehouse')
  const draft = desk.drafts.get('s1')
  conversation.sendMessage('We will replace it.')
  await advanceTime(60_000)
  expect(conversation.state).toMatchObject({ view: null, isNotFound: false })
  vi.stubGlobal('fetch', site.fetch)
  await advanceTime(4000)
  expect(conversation.state).toMatchObject({ customer: { scope: 'session' }, emails: { next: null } })
  expect(site.sessions.get('s1')?.events.at(-1)?.text).toBe('We will replace it.')
  expect(desk.drafts.get('s1')).toEqual(draft)
})

test('the parts of an open conversation load again after a node lacked the route', async () => {
  await showOwn()
  vi.stubGlobal('document', Object.assign(new EventTarget(), { hidden: false }))
  removeRoute()
  site.visitor('s1', 'Any news?')
  await advanceTime(11_000)
  vi.stubGlobal('fetch', site.fetch)
  await advanceTime(4000)
  expect(takeRequests().join().split(',')).toEqual(expect.arrayContaining(PARTS))
})

test('only displayed parts are polled', async () => {
  const { hide } = await showOwn()
  vi.stubGlobal('document', Object.assign(new EventTarget(), { hidden: false }))
  await advanceTime(10_000)
  expect(takeRequests()).toEqual(['presence'])
  hide()
  await advanceTime(60_000)
  expect(takeRequests().filter(parts => parts !== 'conversation')).toEqual([])
})

test('more missed events than a response has leave no gap', async () => {
  const { conversation } = await show()
  for (let nth = 0; nth < 150; nth++) site.visitor('s1', 'Any news?')
  void conversation.refresh()
  await advanceTime(1000)
  expect(conversation.state.items).toHaveLength(151)
})
