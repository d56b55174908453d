// Calls the composer's hook as a function, against an in-memory site.

import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import type { ChannelLink, DeskView, MacroView } from '../../api/types.ts'
import { ApiError } from '../../protocol/api.ts'
import { memoryStore, type Store } from '../../protocol/store.ts'
import { Desk } from '../desk/desk.ts'
import { Lists } from '../desk/lists.ts'
import type { Ticket } from '../desk/tickets.ts'
import type { MessageItem } from '../desk/timeline.ts'
import { Screen } from '../screen.ts'
import { FakeSite, ticketRules } from '../testing/fake-site.ts'
import { useComposerState as composerOf } from './use-composer-state.ts'

let site: FakeSite
let screen: Screen
let store: Store
let states: unknown[]
let nextState: number

vi.mock('../channel/parts.ts', () => import('../channel/email-drafts.ts'))
vi.mock('../../ui/store.ts', () => ({ useStore: ({ state }: { state: unknown }) => state }))
vi.mock('preact/hooks', () => ({
  useContext: () => screen,
  useEffect: () => {},
  useLayoutEffect: () => {},
  useRef: (current: unknown) => ({ current }),
  useState(initial: unknown) {
    const at = nextState++
    const set = (value: unknown) => {
      states[at] = typeof value === 'function' ? value(states[at]) : value
    }
    if (at === states.length) set(initial)
    return [states[at], set]
  },
}))

const settle = () => vi.advanceTimersByTimeAsync(500)

function render() {
  nextState = 0
  return composerOf(screen.desk.conversation('s1'))
}

beforeEach(async () => {
  vi.useFakeTimers()
  store = memoryStore()
  site = new FakeSite()
  vi.stubGlobal('fetch', site.fetch)
  await openConsole()
})

async function openConsole() {
  states = []
  const account = { site: 'demo', name: 'fern', agent: 'a1', token: 'at_1' }
  const desk = new Desk(account, {
    nodes: ['http://node/'],
    connect: site.connect,
    store,
    onLogout() {},
  })
  void desk.start()
  await settle()
  screen = new Screen(desk, new Lists(desk))
}

afterEach(() => {
  screen.stop()
  vi.useRealTimers()
  vi.unstubAllGlobals()
})

test('an agents-only suggestion is added to the note, and keeps the reply', () => {
  const { drafts } = screen.desk
  drafts.setText('s1', 'reply', 'discount')
  drafts.setText('s1', 'note', 'Asked twice.')
  render().addToNote('Up to 15%.')
  expect(render()).toMatchObject({ field: 'note', text: 'Asked twice.\n\nUp to 15%.' })
  expect(drafts.get('s1').reply).toBe('discount')
})

const recipients = { to: ['fitter@trade.example'], cc: [], bcc: [] }
const bodiesOf = (route: string) => site.requests.filter(({ path }) => path.endsWith(route)).map(({ body }) => body)

async function draftInQueue(channel: 'email' | 'whatsapp' | 'web' = 'email', hasOwnership = true) {
  site.desk = { ...site.desk, rules: ticketRules(hasOwnership) } as DeskView
  site.add('s1', {}, { channel, link: { account: 'help', queued: [] } as unknown as ChannelLink })
  site.visitor('s1', 'Hello')
  screen.select('s1')
  const send = vi.spyOn(screen.desk.conversation('s1'), 'sendMessage').mockReturnValue(true)
  void screen.desk.refresh()
  await settle()
  screen.desk.drafts.setText('s1', 'reply', 'Hi')
  render().setEmailDefaults({ ...recipients, subject: 'Price', signature: true })
  return send
}

test.each([
  ['email', true, true],
  ['email', false, false],
  ['web', true, false],
] as const)(
  'a queued %s conversation with ownership %s can be answered and resolved: %s',
  async (channel, isOn, can) => {
    await draftInQueue(channel, isOn)
    expect([render().canReply, screen.can('resolve')]).toEqual([can, can])
  },
)

test('answering a queued ticket takes it, and sends once to the shown recipients', async () => {
  const send = await draftInQueue()
  render().send()
  render().send()
  await settle()
  expect(send.mock.calls).toMatchObject([['Hi', { email: recipients }]])
  expect(screen.can('write')).toBe(true)
})

test('the draft stays if a teammate took the ticket first', async () => {
  const send = await draftInQueue()
  render().send()
  site.append('s1', { kind: 'assigned', agent: 'a2' })
  await settle()
  expect(send).not.toHaveBeenCalled()
  expect([render().text, screen.state.actionError]).toEqual(['Hi', 'reassigned'])
})

test.each([
  [true, 'closed'],
  [false, 'open'],
])('Send and resolve resolves only if the reply is accepted (%s)', async (isAccepted, state) => {
  const send = await draftInQueue()
  send.mockRestore()
  const conversation = screen.desk.conversation('s1')
  vi.stubGlobal('fetch', async (url: string, init: RequestInit) => {
    if (!String(url).endsWith('/emails')) return site.fetch(url, init)
    return isAccepted ? Response.json(site.agent('s1', 'Hi')) : Response.json({}, { status: 422 })
  })
  render().send(true)
  await vi.advanceTimersByTimeAsync(3000)
  expect([conversation.state.view?.state, screen.state.actionError]).toEqual([state, isAccepted ? null : 'failed'])
})

test('Send and resolve leaves a ticket open if the claim loads an unseen message', async () => {
  await draftInQueue('whatsapp')
  site.visitor('s1', 'One more thing')
  render().send(true)
  await vi.advanceTimersByTimeAsync(3000)
  expect(bodiesOf('close')).toMatchObject([{ read: 1 }])
  expect([site.sessions.get('s1')?.view.state, screen.state.actionError]).toEqual(['open', 'new_message'])
})

test('an email is held back once if a teammate replied while it was written', async () => {
  const send = await draftInQueue()
  screen.desk.drafts.setText('s1', 'reply', '')
  render().setText('Hi')
  site.agent('s1', 'It is 90.', 0, 'a2')
  void screen.desk.conversation('s1').refresh()
  await settle()
  render().send()
  await settle()
  expect([render().teammateReply?.kind, send.mock.calls.length]).toEqual(['message', 0])
  await settle()
  render().send()
  await settle()
  expect(send).toHaveBeenCalledOnce()
})

const kim = 'kim@a.example'

/** Drafts a reply to the fitter with Kim in Cc. `author` then writes without Kim, which the console has not loaded. */
async function draftBeforeEmail(author = 'fitter@trade.example') {
  const send = await draftInQueue()
  screen.desk.drafts.setAudience('s1', { to: recipients.to, cc: [kim] })
  showDefaults()
  render().setText('Hi')
  const { seq } = site.visitor('s1', 'Leave Kim out')
  site.fixed.set('conversations/s1/emails', { emails: [{ of: seq, reply: { to: [author], cc: [] } }] })
  return send
}

/** Does what `EmailFields` does. */
function showDefaults() {
  const { audience } = screen.desk.drafts.get('s1')
  render().setEmailDefaults({ ...recipients, ...audience, subject: 'Price', signature: true })
}

async function clickSend() {
  render().send()
  await settle()
  await vi.dynamicImportSettled()
  await settle()
  showDefaults()
}

test.each([true, false])('a new email stops Send once and updates Cc (loaded before the claim: %s)', async isLoaded => {
  const send = await draftBeforeEmail()
  if (isLoaded) void screen.desk.conversation('s1').refresh()
  await settle()
  await clickSend()
  expect([render().newEmail?.text, send.mock.calls]).toEqual(['Leave Kim out', []])
  await clickSend()
  expect(send.mock.calls).toMatchObject([['Hi', { email: recipients }]])
})

test('a double click does not skip the warning about a new email', async () => {
  const send = await draftBeforeEmail()
  void screen.desk.conversation('s1').refresh()
  await settle()
  render().send(true)
  await vi.dynamicImportSettled()
  await vi.advanceTimersByTimeAsync(400)
  showDefaults()
  await clickSend()
  expect([render().newEmail?.text, send.mock.calls]).toEqual(['Leave Kim out', []])
})

test('a new email stops a draft that the agent left, and keeps the Cc that they added', async () => {
  await draftBeforeEmail()
  screen.desk.drafts.setEnvelope('s1', { cc: [kim, 'noa@a.example'] })
  void screen.desk.conversation('s1').refresh()
  await settle()
  states = []
  showDefaults()
  await clickSend()
  expect(render().envelope?.cc).toEqual(['noa@a.example'])
})

test("someone else's new email stops Send, but does not redirect the draft to them", async () => {
  const send = await draftBeforeEmail('dee@home.example')
  await clickSend()
  expect([render().envelope, send.mock.calls]).toMatchObject([{ to: recipients.to, cc: [kim] }, []])
})

test('Send keeps stopping while the recipients of a new email cannot be loaded', async () => {
  const send = await draftBeforeEmail()
  vi.stubGlobal('fetch', async (url: string, init: RequestInit) =>
    String(url).endsWith('/emails') ? Response.json({}, { status: 400 }) : site.fetch(url, init),
  )
  await clickSend()
  await clickSend()
  expect([render().problem, send.mock.calls]).toEqual(['composer.no_recipients', []])
})

test.each([
  ['an open', [{ kind: 'closed', reason: 'merged' }]],
  ['a resolved', [{ kind: 'closed' }, { kind: 'note', cid: '$merged_away' }]],
])('a draft cannot reopen %s ticket that a teammate has merged', async (_, events) => {
  const send = await draftInQueue()
  for (const event of events) site.append('s1', event)
  void screen.desk.conversation('s1').refresh()
  await settle()
  await clickSend()
  expect(render()).toMatchObject({ isBlocked: true, isMerged: true, text: 'Hi' })
  vi.spyOn(screen.desk.tickets, 'get').mockReturnValue({ merge_target: 's2' } as Ticket)
  expect([render().mergeTarget, screen.can('start'), screen.can('reopen')]).toEqual(['s2', false, false])
  expect([site.sessions.get('s1')?.view.state, send.mock.calls]).toEqual(['closed', []])
})

test('Send waits until a file that a reload has lost is dismissed', async () => {
  const send = await draftInQueue()
  screen.desk.drafts.setFileNames('s1', 'reply', ['label.pdf'])
  await clickSend()
  expect([render().problem, send.mock.calls]).toEqual(['composer.files_missing', []])
  render().dismissLostFiles()
  expect(render().problem).toBeNull()
  await clickSend()
  expect(send).toHaveBeenCalledOnce()
})

test.each([
  ['a1', 'open', 1],
  ['a2', 'snoozed', 0],
])('Send in a ticket that %s has snoozed leaves it %s', async (agent, state, sent) => {
  const send = await draftInQueue()
  site.assign('s1', agent)
  site.append('s1', { kind: 'snoozed', conversation: 1, until: Date.now() + 60_000 })
  await settle()
  expect(screen.can('reply')).toBe(sent > 0)
  await clickSend()
  expect([site.sessions.get('s1')?.view.state, send.mock.calls.length]).toEqual([state, sent])
})

test('no email is sent before its recipients have loaded', async () => {
  const send = await draftInQueue()
  render().setEmailDefaults(undefined)
  render().send()
  await settle()
  expect(send).not.toHaveBeenCalled()
  expect(render().problem).toBe('composer.no_recipients')
})

test('a macro names the shown recipients, unless the mailbox was deleted', async () => {
  await draftInQueue()
  const macro = { name: 'thanks', actions: [] } as unknown as MacroView
  screen.desk.drafts.setEnvelope('s1', { cc: ['kim@a.example'] })
  void render().runMacro(macro)
  render().setEmailDefaults(null)
  void render().runMacro(macro)
  await settle()
  expect(bodiesOf('macros/thanks')).toEqual([{ ...recipients, cc: ['kim@a.example'] }, {}])
})

test('a macro does not count a message that has only just appeared as seen', async () => {
  await draftInQueue('whatsapp')
  const conversation = screen.desk.conversation('s1')
  const seen = conversation.head
  conversation.subscribe(() => {})
  conversation.push(site.visitor('s1', 'One more thing'))
  const write = vi.spyOn(screen.desk.api, 'writeWithRetry')
  void render().runMacro({ name: 'done', actions: [{ close: '' }] })
  await settle()
  expect(conversation.head).toBeGreaterThan(seen ?? 0)
  expect(write.mock.calls[0]?.[1]).toMatch(new RegExp(`/macros/done\\?seen=${seen}$`))
})

test('a macro that is refused for its transfer does not claim that steps were applied', async () => {
  await draftInQueue()
  const response = Response.json({ type: 'urn:everdesk:problem:transfer-unavailable' })
  vi.spyOn(screen.desk.api, 'writeWithRetry').mockRejectedValueOnce(new ApiError(404, response))
  void render().runMacro({ name: 'To Ivo', actions: [{ transfer: { agent: 'a9' } }] })
  await settle()
  expect(render().problem).toBe('transfer.failed')
})

test('a macro whose reply lacks a value becomes a draft instead of running', async () => {
  await draftInQueue()
  const run = async (say: string) => {
    void render().runMacro({ name: 'refund', actions: [{ say }, { close: 'done' }] })
    await settle()
  }
  await run('Order {{visitor.order}} is refunded. {{agent.name}}')
  expect(bodiesOf('macros/refund')).toEqual([])
  expect(render().text).toBe('Order {{visitor.order}} is refunded. demo')
  expect(render().problem).toBe('composer.macro_not_run')
  await run('{{visitor.order|Your order}} is refunded.')
  expect(bodiesOf('macros/refund')).toHaveLength(1)
})

test('choosing an email replaces the recipients that an undo has restored', async () => {
  await draftInQueue()
  screen.desk.drafts.setAudience('s1', { to: ['dee@home.example'], cc: [] })
  screen.desk.drafts.setEnvelope('s1', { to: ['dee@home.example'], cc: [], bcc: ['dee@work.example'] })
  render().selectTarget({ kind: 'quote', item: { seq: 1 } as MessageItem })
  expect([render().envelope, screen.desk.drafts.get('s1').audience]).toMatchObject([recipients, undefined])
})

test.each([
  [200, 'Hi', null],
  [422, '', 'too_late'],
])('Undo after Send and resolve takes the email back, or says why not (%i)', async (status, reply, error) => {
  const send = await draftInQueue()
  send.mockRestore()
  const recalls: unknown[] = []
  let seq = 0
  vi.stubGlobal('fetch', async (url: string, init: RequestInit) => {
    if (String(init.body).includes('recall')) {
      recalls.push(JSON.parse(String(init.body)))
      return Response.json({}, { status })
    }
    if (!String(url).endsWith('/emails')) return site.fetch(url, init)
    if (init.method !== 'POST') return Response.json({ emails: [] })
    await new Promise(resolve => setTimeout(resolve, 1))
    const event = site.agent('s1', 'Hi')
    seq = event.seq
    return Response.json(event)
  })
  render().send(true)
  await vi.advanceTimersByTimeAsync(1000)
  screen.undo()
  await vi.waitFor(() => expect(recalls).toEqual([{ recall: { of: seq } }]))
  await vi.advanceTimersByTimeAsync(1000)
  expect([screen.desk.drafts.get('s1').reply, screen.state.actionError]).toEqual([reply, error])
  expect(site.sessions.get('s1')?.view.state).not.toBe('closed')
})

async function quoteFirstMessage() {
  const send = await draftInQueue()
  const item = screen.desk.conversation('s1').state.items[0] as MessageItem
  render().selectTarget({ kind: 'quote', item })
  return { send, item }
}

test('a reply still quotes its message after a note and a reload, until it is sent', async () => {
  const { item } = await quoteFirstMessage()
  render().setMode('note')
  expect(render().target).toBeNull()
  render().setMode('reply')
  await settle()
  screen.stop()
  await openConsole()
  screen.select('s1')
  const send = vi.spyOn(screen.desk.conversation('s1'), 'sendMessage').mockReturnValue(true)
  await settle()
  render().setEmailDefaults({ ...recipients, subject: 'Price', signature: true })
  expect(render().target).toMatchObject({ kind: 'quote', item: { text: 'Hello' } })
  await clickSend()
  expect([send.mock.calls, render().target]).toMatchObject([[['Hi', { replyTo: item.seq }]], null])
})

test.each([
  ['a cancel', () => render().selectTarget(null)],
  ['a change of customer', () => Object.assign(site.sessions.get('s1')?.view.link ?? {}, { address: 'new@a.example' })],
])('a reply quotes nothing after %s', async (_, act) => {
  const { send } = await quoteFirstMessage()
  act()
  void screen.desk.conversation('s1').refresh()
  await settle()
  expect(render().target).toBeNull()
  await clickSend()
  expect(send.mock.calls).toMatchObject([['Hi', { replyTo: undefined }]])
})

test('an unfinished edit survives a reload, until it is canceled', async () => {
  site.visitor('s1', 'Which code?')
  site.assign('s1')
  site.append('s1', { kind: 'message', from: { kind: 'agent', id: 'a1' }, text: '1243' })
  const load = async () => {
    void screen.desk.conversation('s1').refresh()
    await settle()
  }
  await load()
  render().selectTarget({ kind: 'edit', item: screen.desk.conversation('s1').state.items.at(-1) as MessageItem })
  render().setText('1234')
  await settle()
  screen.stop()
  await openConsole()
  await load()
  expect(render()).toMatchObject({ field: 'edit', text: '1234' })
  expect(screen.desk.drafts.unsentCount).toBe(1)
  render().selectTarget(null)
  expect([render().field, screen.desk.drafts.unsentCount]).toEqual(['reply', 0])
})
