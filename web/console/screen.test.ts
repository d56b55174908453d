// Tests the agent's actions against an in-memory site.
import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import type { DeskView } from '../api/types.ts'
import { memoryStore } from '../protocol/store.ts'
import { Desk } from './desk/desk.ts'
import { Lists } from './desk/lists.ts'
import type { Ticket } from './desk/tickets.ts'
import { Screen } from './screen.ts'
import { FakeSite, ticketRules } from './testing/fake-site.ts'
import { useShortcuts } from './use-shortcuts.ts'

vi.mock('preact/hooks', async original => ({ ...(await original()), useLayoutEffect: (run: () => void) => run() }))

let site: FakeSite
let screen: Screen

beforeEach(async () => {
  vi.useFakeTimers({ now: 1_800_000_000_000 })
  site = new FakeSite()
  vi.stubGlobal('fetch', site.fetch)
  vi.stubGlobal('matchMedia', () => ({ matches: false }))
  const account = { site: 'demo', name: 'fern', agent: 'a1', token: 'at_1' }
  const desk = new Desk(account, {
    nodes: ['http://node/'],
    connect: site.connect,
    store: memoryStore(),
    onLogout: () => {},
  })
  void desk.start()
  await vi.advanceTimersByTimeAsync(500)
  screen = new Screen(desk, new Lists(desk))
})

afterEach(() => {
  screen.stop()
  vi.useRealTimers()
  vi.unstubAllGlobals()
})

async function show(session: string) {
  screen.select(session)
  void screen.desk.conversation(session).refresh()
  await vi.advanceTimersByTimeAsync(100)
}

test('an agent starts a conversation with an offline customer', async () => {
  site.add('s1', { name: 'Lin' })
  await show('s1')
  const focus = vi.fn()
  screen.composer = {
    focus,
    quote: () => {},
    edit: () => {},
    acceptFiles: () => true,
    canAssist: () => false,
    assist: () => {},
  }
  expect((['start', 'reopen', 'write'] as const).map(action => screen.can(action))).toEqual([true, false, false])
  void screen.startConversation()
  await vi.advanceTimersByTimeAsync(200)
  site.assign('s1')
  await vi.advanceTimersByTimeAsync(200)
  expect(focus).toHaveBeenCalledOnce()
  expect(screen.state.claimedSession).toBe('s1')
  expect([screen.can('write'), screen.can('start')]).toEqual([true, false])
  expect(site.sessions.get('s1')?.events[0]).toMatchObject({ kind: 'reopened', conversation: 0 })
})

test('starting a conversation at capacity is refused with a reason', async () => {
  site.add('s1', { name: 'Lin' })
  await show('s1')
  void screen.startConversation()
  await vi.advanceTimersByTimeAsync(10_000)
  expect(screen.state.actionError).toBe('at_capacity')
})

test('resolving an answered conversation opens the one that has waited longest', async () => {
  for (const [session, ago_ms] of Object.entries({ oldest: 3000, newer: 2000, answered: 4000 })) {
    site.visitor(session, 'Hello', ago_ms)
    site.assign(session)
  }
  site.agent('answered', 'Done')
  await show('answered')
  screen.resolve()
  expect(screen.state.activeSession).toBe('oldest')
})

async function showFirstOfThree() {
  for (const session of ['s3', 's2', 's1']) {
    site.visitor(session, 'Hello', 9000 - Number(session[1]) * 1000)
    site.assign(session)
    await show(session)
  }
}

const ADVANCING = {
  resolve: () => screen.resolve(),
  snooze: () => screen.snooze(Date.now() + 3_600_000),
  transfer: () => screen.transfer({}),
}

test.each(Object.entries(ADVANCING))('a repeated %s leaves the next conversation alone', async (_, act) => {
  await showFirstOfThree()
  vi.spyOn(screen.desk, 'transfer').mockResolvedValue()
  act()
  for (const wait_ms of [120, 130]) {
    await vi.advanceTimersByTimeAsync(wait_ms)
    for (const again of Object.values(ADVANCING)) again()
    expect(screen.state.activeSession).toBe('s2')
  }
  await vi.advanceTimersByTimeAsync(250)
  act()
  expect(screen.state.activeSession).toBe('s3')
})

test('a second click cannot hit another button of the next conversation', async () => {
  await showFirstOfThree()
  screen.resolve()
  vi.spyOn(screen, 'can').mockReturnValue(true)
  const before = screen.state
  screen.takeOver()
  void Promise.all([screen.take(), screen.reopen(), screen.startConversation()])
  await vi.advanceTimersByTimeAsync(100)
  expect(screen.state).toBe(before)
})

test.each([
  ['waitForCustomer', 'waiting'],
  ['markAsSpam', 'spam'],
] as const)('the undo row names the outcome of %s', async (action, outcome) => {
  await showFirstOfThree()
  screen[action]()
  expect(screen.state.undo?.outcome).toBe(outcome)
})

test('"Not spam" reopens a closed conversation, even if it is not shown', async () => {
  for (const session of ['closed', 'open']) site.visitor(session, 'Hello')
  site.append('closed', { kind: 'closed' })
  const reopen = vi.spyOn(screen.desk, 'reopen')
  for (const session of ['closed', 'open']) void screen.desk.clearSpam(session)
  await vi.advanceTimersByTimeAsync(2000)
  expect(reopen.mock.calls).toEqual([['closed', 1]])
  expect(site.sessions.get('closed')?.events).toContainEqual(expect.objectContaining({ kind: 'reopened' }))
})

test('undo, and a conversation that the agent opens, need no pause', async () => {
  await showFirstOfThree()
  screen.resolve()
  screen.undo()
  expect(screen.state.activeSession).toBe('s1')
  screen.select('s2')
  screen.resolve()
  screen.select('s1')
  expect(screen.hasJustAdvanced('conversation')).toBe(false)
})

test.each(['accept', 'decline'] as const)('a repeated %s leaves the next offer alone', async action => {
  for (const session of ['s1', 's2']) {
    site.visitor(session, 'Hello')
    site.offer(session)
  }
  await vi.advanceTimersByTimeAsync(100)
  vi.stubGlobal('matchMedia', () => ({ matches: false }))
  const send = vi.spyOn(screen.desk, action)
  for (const [wait_ms, calls] of [
    [0, 1],
    [250, 1],
    [250, 2],
  ] as const) {
    await vi.advanceTimersByTimeAsync(wait_ms)
    void screen[action]()
    expect(send).toHaveBeenCalledTimes(calls)
  }
})

/** Starts the shortcuts, and returns a function that sends the page an event. */
function useKeyboard() {
  const page = Object.assign(new EventTarget(), { querySelector: () => null })
  vi.stubGlobal('document', page)
  vi.stubGlobal('HTMLElement', class {})
  useShortcuts(screen)
  return (type: string, key?: string) => page.dispatchEvent(Object.assign(new Event(type), { key }))
}

test.each([
  ['pointerdown', undefined, 'labels'],
  ['keydown', 'Escape', 'labels'],
  ['click', undefined, null],
])('L right after typing and a %s (%s) opens %s', async (type, key, dialog) => {
  await showFirstOfThree()
  const dispatch = useKeyboard()
  dispatch('keydown', 'h')
  dispatch(type, key)
  dispatch('keydown', 'l')
  expect(screen.state.dialog).toBe(dialog)
})

test.each([
  ['l', 'labels'],
  ['late', null],
  ['e', null],
])('typing %j while the conversation loads opens %s, and resolves nothing', async (keys, dialog) => {
  site.visitor('s1', 'Hello')
  const dispatch = useKeyboard()
  screen.select('s1')
  expect(screen.can('note')).toBe(false)
  for (const key of keys) dispatch('keydown', key)
  site.assign('s1')
  await vi.advanceTimersByTimeAsync(2000)
  expect([screen.state.dialog, site.sessions.get('s1')?.view.state]).toEqual([dialog, 'open'])
})

test('a key that is pressed right after the advance is ignored', async () => {
  await showFirstOfThree()
  const dispatch = useKeyboard()
  for (const session of ['s2', 's2', 's3']) {
    dispatch('keydown', 'e')
    await vi.advanceTimersByTimeAsync(700)
    expect(screen.state.activeSession).toBe(session)
  }
})

test.each([true, false])("setting out of office to %s keeps the agent's status", async out_of_office => {
  void screen.desk.setSeat('busy')
  void screen.desk.setOutOfOffice(out_of_office)
  await vi.advanceTimersByTimeAsync(100)
  expect(site.requests).toContainEqual({ path: 'me/seat', body: { state: 'busy', out_of_office } })
})

test.each([
  ['email', 'open', true, false, true],
  ['wechat', 'snoozed', true, false, true],
  ['web', 'open', true, true, true],
  ['web', 'open', true, false, false],
  ['email', 'closed', true, false, false],
  ['email', 'open', false, false, false],
] as const)(
  "an agent takes over a teammate's %s that is %s, with ownership %s and the visitor gone %s: %s",
  async (channel, state, hasOwnership, visitor_left, can) => {
    const { desk } = screen
    const rules = ticketRules(hasOwnership)
    site.add('s1', {}, { channel, state, agent: state === 'open' ? 'a2' : null, last_agent: 'a2' })
    await show('s1')
    const me = { ...desk.state.me, role: 'agent' } as const
    vi.spyOn(desk, 'state', 'get').mockReturnValue({ ...desk.state, me, site: { ...site.desk, rules } as DeskView })
    vi.spyOn(desk.tickets, 'get').mockReturnValue({ visitor_left } as Ticket)
    screen.takeOver()
    await vi.advanceTimersByTimeAsync(100)
    const transfers = site.requests.filter(({ path }) => path === 'conversations/s1/transfer')
    expect(transfers.map(({ body }) => body)).toEqual(can ? [{ agent: 'a1' }] : [])
  },
)

test.each([
  ['Resolve', () => screen.resolve(), ['kim', 'noa']],
  ['Wait for customer', () => screen.waitForCustomer(), ['kim', 'noa']],
  ['Send and resolve', () => screen.resolveAfterReply('s1', { to: ['dee'], cc: ['kim'] }), ['noa']],
])('%s asks once before it ends the wait of other people', async (_, act, addresses) => {
  await showFirstOfThree()
  vi.spyOn(screen.desk.tickets, 'get').mockReturnValue({ awaiting: ['kim', 'noa'] } as unknown as Ticket)
  const changes = () => site.requests.filter(({ path }) => /s1\/(close|ticket)$/.test(path))
  act()
  await vi.advanceTimersByTimeAsync(1000)
  expect([screen.state.dialog, screen.unconfirmed?.addresses, changes()]).toEqual(['awaiting', addresses, []])
  screen.unconfirmed?.run()
  await vi.advanceTimersByTimeAsync(1000)
  expect([screen.state.dialog, changes().length]).toEqual([null, 1])
})

test('Resolve asks once if the replies have left out the customer', async () => {
  await showFirstOfThree()
  screen.desk.conversation('s1').leftOut = ['mia']
  screen.resolve()
  expect([screen.state.dialog, screen.unconfirmed?.addresses]).toEqual(['awaiting', ['mia']])
  screen.unconfirmed?.run()
  await vi.advanceTimersByTimeAsync(1000)
  expect([screen.state.dialog, site.sessions.get('s1')?.view.state]).toEqual([null, 'closed'])
})

test.each([
  [false, 'closed'],
  [true, 'open'],
])('Resolve skips a shown side conversation, which with an unseen answer (%s) is %s', async (isAnswered, state) => {
  await showFirstOfThree()
  screen.shownSides.set('s2', site.sessions.get('s2')?.view.head ?? 0)
  if (isAnswered) site.visitor('s2', 'One more thing')
  screen.resolve()
  expect(screen.state.activeSession).toBe('s3')
  await vi.advanceTimersByTimeAsync(1000)
  expect(site.sessions.get('s2')?.view.state).toBe(state)
})

test.each([
  [0, 'open'],
  [300, 'open'],
  [1000, 'closed'],
])('a chat that is resolved %i ms after a message is %s', async (delay, state) => {
  site.desk = { ...site.desk, rules: ticketRules(false) } as DeskView
  await showFirstOfThree()
  void screen.desk.refresh()
  const hide = screen.desk.conversation('s1').subscribe(() => {})
  await vi.advanceTimersByTimeAsync(1000)
  site.visitor('s1', 'Please cancel my order')
  if (delay) await vi.advanceTimersByTimeAsync(delay)
  screen.resolve()
  await vi.advanceTimersByTimeAsync(1000)
  expect(site.sessions.get('s1')?.view.state).toBe(state)
  expect(screen.state.actionError).toBe(state === 'open' ? 'new_message' : null)
  hide()
})

test.each([
  ['Resolve', () => screen.resolve()],
  ['Send and resolve', () => screen.resolveAfterReply('s1')],
])('%s keeps a ticket open and shows the email that has just arrived', async (_, act) => {
  site.desk = { ...site.desk, rules: ticketRules(false) } as DeskView
  site.add('s1', {}, { channel: 'email' })
  await showFirstOfThree()
  void screen.desk.refresh()
  await vi.advanceTimersByTimeAsync(1000)
  act()
  site.visitor('s1', 'One more thing')
  await vi.advanceTimersByTimeAsync(1000)
  expect(site.sessions.get('s1')?.view.state).toBe('open')
  expect(screen.state).toMatchObject({ activeSession: 's1', actionError: 'new_message', undo: null })
  expect(screen.desk.conversation('s1').state.items.at(-1)).toMatchObject({ text: 'One more thing' })
  screen.resolve()
  await vi.advanceTimersByTimeAsync(1000)
  expect(site.sessions.get('s1')?.view.state).toBe('closed')
})

test.each([
  [['answered', 'waiting'], 'waiting'],
  [['side', 'waiting'], 'waiting'],
  [['side', 'answered'], 'answered'],
  [['side'], null],
])('Send and resolve above %j opens %s', async (others, next) => {
  for (const [at, session] of ['ticket', ...others].entries()) {
    site.add(session, {}, { channel: 'email' })
    site.visitor(session, 'Hello', 1000 * at)
    site.assign(session)
    if (session === 'side' || session === 'answered') site.agent(session, 'Hi', 1000 * at)
  }
  vi.spyOn(screen.desk.tickets, 'get').mockImplementation(session => ({ side: session === 'side' }) as Ticket)
  screen.lists.setOrder('last')
  await show('ticket')
  screen.resolveAfterReply('ticket')
  expect(screen.state.activeSession).toBe(next)
})

test.each([
  [['a2', 'a1'], 's2'],
  [['a2', null], 's2'],
  [['a2'], 's1'],
])('Resolve in All open, above the tickets of %j, opens %s', async (agents, next) => {
  for (const [at, agent] of ['a1', ...agents].entries()) {
    site.add(`s${at}`, {}, { channel: 'email' })
    site.visitor(`s${at}`, 'Hello', 1000 * at)
    if (agent) site.assign(`s${at}`, agent, 1000 * at)
  }
  screen.openView('all')
  screen.lists.setOrder('last')
  await vi.advanceTimersByTimeAsync(1000)
  await show('s0')
  expect(screen.lists.state.entries[1]?.session).toBe('s1')
  screen.resolve()
  expect(screen.state.activeSession).toBe(next)
})

test('an open forward returns after a reload, with its recipients', async () => {
  const options = { nodes: ['http://node/'], connect: site.connect, store: memoryStore(), onLogout: () => {} }
  const open = { forwards: ['s1'], subject: 'Invoice' }
  const { account } = screen.desk
  const { drafts } = new Desk(account, options)
  drafts.setForward('ticket/forward', { open })
  drafts.setEnvelope('ticket/forward', { to: ['depot'] })
  screen.stop()
  const desk = new Desk(account, options)
  screen = new Screen(desk, new Lists(desk))
  screen.select('ticket')
  void desk.start()
  await vi.advanceTimersByTimeAsync(500)
  expect([screen.state.side, desk.drafts.get('ticket/forward').envelope]).toEqual([open, { to: ['depot'] }])
})

test.each([
  ['online', false],
  ['busy', false],
  ['away', true],
  ['offline', true],
] as const)('an agent takes over the live chat of a teammate who is %s: %s', async (state, can) => {
  const { desk } = screen
  site.add('s1', {}, { state: 'open', agent: 'a2' })
  await show('s1')
  const me = { ...desk.state.me, role: 'agent' } as const
  const seats = site.desk.seats.map(seat => ({ ...seat, agent: 'a2', state }))
  vi.spyOn(desk, 'state', 'get').mockReturnValue({ ...desk.state, me, site: { ...site.desk, seats } })
  expect(screen.can('takeOver')).toBe(can)
})

test('Resolve asks about an unsent reply, and then focuses the next composer', async () => {
  for (const session of ['s1', 's2']) {
    site.visitor(session, 'Hello')
    site.assign(session)
  }
  await vi.advanceTimersByTimeAsync(1000)
  await show('s1')
  screen.desk.drafts.setText('s1', 'reply', 'We will refund it')
  screen.resolve(true)
  await vi.advanceTimersByTimeAsync(1000)
  expect([screen.state.dialog, site.sessions.get('s1')?.view.state]).toEqual(['awaiting', 'open'])
  screen.unconfirmed?.run()
  await vi.advanceTimersByTimeAsync(1000)
  expect(site.sessions.get('s1')?.view.state).toBe('closed')
  expect([screen.state.activeSession, screen.wantsFocus]).toEqual(['s2', true])
})

async function openQueueOfFour() {
  site.desk = { ...site.desk, rules: ticketRules(true) } as DeskView
  for (const at of [0, 1, 2, 3]) {
    site.add(`s${at}`, {}, { channel: 'email' })
    site.visitor(`s${at}`, 'Hello', 9000 - 1000 * at)
  }
  void screen.desk.refresh()
  screen.openView('waiting')
  await vi.advanceTimersByTimeAsync(1000)
}

test('Send and resolve in the queue opens the ticket below the one that it claimed', async () => {
  await openQueueOfFour()
  await show('s1')
  void screen.claim('s1')
  await vi.advanceTimersByTimeAsync(1000)
  expect(screen.lists.state.entries.map(({ session }) => session)).toEqual(['s0', 's2', 's3'])
  screen.resolveAfterReply('s1')
  expect(screen.state.activeSession).toBe('s2')
})

test.each([
  ['reply', [...'for Jo', 'x', 'Backspace'], 'for Jo', 's1'],
  ['note', [...'ok'], 'ok', 's1'],
  ['reply', ['Escape', 'j'], '', 's2'],
] as const)('a loading ticket keeps the keys for its %s: %j', async (mode, keys, text, open) => {
  await openQueueOfFour()
  screen.desk.drafts.setMode('s1', mode)
  const dispatch = useKeyboard()
  screen.selectAndFocus('s1')
  for (const key of keys) dispatch('keydown', key)
  expect(screen.desk.drafts.get('s1')).toMatchObject({ reply: '', note: '', [mode]: text })
  expect(screen.state).toMatchObject({ activeSession: open, dialog: null })
})
