import { afterEach, beforeEach, expect, it, vi } from 'vitest'
import { DRAFT_ROW } from '../../api/stored-drafts.ts'
import type { ConversationView, DeskView } from '../../api/types.ts'
import { memoryStore } from '../../protocol/store.ts'
import { Conversation } from '../desk/conversation.ts'
import { Desk } from '../desk/desk.ts'
import { FakeSite, ticketRules } from '../testing/fake-site.ts'
import { SideSender } from './side-sender.ts'

let site: FakeSite
let desk: Desk
let reload: () => Promise<Conversation>
/** What a reload would find after each transaction. */
let stored: { isDraft: boolean; isQueued: boolean }[]

beforeEach(() => void vi.useFakeTimers())
afterEach(() => {
  desk.stop()
  vi.useRealTimers()
  vi.unstubAllGlobals()
})

/** Opens a queued ticket, and returns a function that forwards it, or writes in a side conversation. */
async function openTicket(hasOwnership = true) {
  site = new FakeSite()
  site.desk = { ...site.desk, rules: ticketRules(hasOwnership) } as DeskView
  const email = {
    channel: 'email',
    link: { account: 'care', address: 'dee@example.org', queued: [], text_unit: 'chars' },
  } as Partial<ConversationView>
  for (const session of ['ticket', 'side']) {
    site.add(session, {}, email)
    site.visitor(session, 'Hello')
  }
  vi.stubGlobal('fetch', async (url: string, init: RequestInit) =>
    String(url).endsWith('mailboxes/care/sessions') ? Response.json({ session: 'side' }) : site.fetch(url, init),
  )
  const account = { site: 'demo', name: 'fern', agent: 'a1', token: 'at_1' }
  const disk = memoryStore()
  stored = []
  const write: typeof disk.write = async entries => {
    const [, drafts, queued] = await Promise.all([disk.write(entries), disk.list([DRAFT_ROW]), disk.list(['unsent'])])
    stored.push({ isDraft: drafts.length > 0, isQueued: queued.length > 0 })
  }
  const open = async () => {
    desk = new Desk(account, {
      nodes: ['http://node/'],
      connect: site.connect,
      store: { ...disk, write },
      onLogout: () => {},
    })
    void desk.start()
    const original = desk.conversation('ticket')
    original.subscribe(() => {})
    void original.refresh()
    await vi.advanceTimersByTimeAsync(500)
    return original
  }
  reload = () => {
    desk.stop()
    return open()
  }
  const original = await open()
  return async (side?: string) => {
    const message = { text: 'Any spares?', envelope: { to: ['depot@example.org'] }, files: [], replyTo: undefined }
    const key = side ?? 'ticket/forward'
    desk.drafts.setText(key, 'reply', message.text)
    const outcome = new SideSender(desk, original, side).send(message, () => {
      desk.drafts.setText(key, 'reply', '')
      desk.drafts.setForward(key, undefined)
    })
    await vi.advanceTimersByTimeAsync(2000)
    return [await outcome, site.sessions.get('ticket')?.view.agent]
  }
}

it('a forward takes a queued ticket', async () => {
  const forward = await openTicket()
  expect(await forward()).toEqual(['sent', 'a1'])
})

it('a forward leaves the ticket with a teammate who was faster', async () => {
  const forward = await openTicket()
  site.assign('ticket', 'a2')
  expect(await forward()).toEqual(['sent', 'a2'])
})

it('a forward takes nothing at a site without ticket ownership', async () => {
  const forward = await openTicket(false)
  expect(await forward()).toEqual(['sent', null])
})

it.each([
  ['a1', 'sent'],
  ['a2', 'side_not_yours'],
])("only a ticket's owner takes over its side conversation: %s", async (owner, outcome) => {
  const send = await openTicket()
  site.assign('side', 'a2')
  site.assign('ticket', owner)
  void desk.conversation('ticket').refresh()
  await vi.advanceTimersByTimeAsync(500)
  expect(await send('side')).toEqual([outcome, owner])
  expect(stored.at(-1)?.isDraft).toBe(outcome !== 'sent')
})

it.each([undefined, 'side'])('a reload finds a side email as a draft or as sent, never as both: %s', async side => {
  const send = await openTicket()
  await send(side)
  expect(stored).not.toContainEqual({ isDraft: true, isQueued: true })
  expect(stored.find(({ isDraft }, at) => !isDraft && stored[at - 1]?.isDraft)?.isQueued).toBe(true)
})

const FIRST = { to: ['depot@example.org'], subject: 'Fwd: Spares' }

it.each([
  ['before the response', {}, ['open']],
  ['during an upload', {}, ['open']],
  ['during an upload', { to: ['shop@example.org'] }, ['closed', 'open']],
  ['during an upload', { subject: 'Parts' }, ['closed', 'open']],
  ['after a refusal', {}, ['open']],
])('a forward that is sent again after a reload %s leaves one conversation open: %j', async (when, change, states) => {
  await openTicket()
  const sessions = new Map<string | null, string>()
  const refused = new Set<string | null>()
  let isReloaded = false
  vi.stubGlobal('fetch', async (url: string, init: RequestInit) => {
    if (!String(url).endsWith('mailboxes/care/sessions')) return site.fetch(url, init)
    const key = new Headers(init.headers).get('Idempotency-Key')
    if (when === 'after a refusal' && !isReloaded) refused.add(key)
    if (refused.has(key)) return Response.json({}, { status: 404 })
    const session = sessions.get(key) ?? `side${sessions.size}`
    if (!sessions.has(key)) site.add(session, {}, { channel: 'email' })
    sessions.set(key, session)
    return when === 'before the response' && !isReloaded ? new Promise(() => {}) : Response.json({ session })
  })
  const send = (original: Conversation, envelope: typeof FIRST, files: File[]) =>
    new SideSender(desk, original, undefined)
      .send({ text: 'Any spares?', envelope, files, replyTo: undefined }, () => {})
      .catch(() => 'side_failed')
  const first = await reload()
  const upload = vi.spyOn(Conversation.prototype, 'upload').mockImplementation(() => {
    throw new Error('the page is gone')
  })
  void send(first, FIRST, [new File(['1'], 'parts.txt')])
  await vi.advanceTimersByTimeAsync(2000)
  upload.mockRestore()
  isReloaded = true
  const outcome = send(await reload(), { ...FIRST, ...change }, [])
  await vi.advanceTimersByTimeAsync(2000)
  expect(await outcome).toBe('sent')
  expect([...sessions.values()].map(session => site.sessions.get(session)?.view.state)).toEqual(states)
})
