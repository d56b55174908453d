import { expect, it } from 'vitest'
import { memoryStore } from '../../protocol/store.ts'
import { Drafts } from '../desk/drafts.ts'
import { type Audience, forAnswer } from '../desk/envelope.ts'
import type { TimelineItem } from '../desk/timeline.ts'
import { hintsOf, mergedPeople, noticeOf, quotationOf, type Reply, readdress, replyOf, subjectOf } from './audience.ts'

const both = { to: ['dee'], cc: ['fitter'] }
const fitter = { to: ['fitter'], cc: [] }
const thread = { subject: 'Hi', to: 'dee', cc: ['noa'], signature: '', quoting: false }
const headers = { author: '', subject: 'Hi', to: [], cc: [], bcc: [], has_signature: false }
const emails = [both, fitter].map((each, at) => ({
  ...headers,
  of: at + 1,
  last: at + 1,
  reply: { ...each, offered: ['kim'] },
}))

function hints(shown: Audience, kept?: Audience, awaiting: string[] = []) {
  const reply = replyOf({ thread, emails }, 0)
  return reply && hintsOf(reply, { ...shown, bcc: [], subject: '', signature: true }, kept, { awaiting })
}

it("gives a started draft the customer's corrected address", () => {
  const page = { thread: { ...thread, former_addresses: ['typo'] }, emails }
  const envelope = { to: ['typo', 'kim'], subject: 'Hi' }
  expect(readdress(page, { audience: { to: ['typo'], cc: ['fitter'] }, envelope })).toEqual({
    audience: both,
    envelope: { to: ['dee', 'kim'], subject: 'Hi' },
  })
  // After the correction, only the agent can have named the former address.
  expect(readdress(page, { audience: both, envelope })).toBeNull()
})

it('replies to the newest email, or to the chosen one', () => {
  expect([0, 1].map(quoted => replyOf({ thread, emails }, quoted)?.audience)).toEqual([fitter, both])
})

it('replies to the customer after a colleague has forwarded their email from a mail program', () => {
  const audience = (author: string, quoted: number) => {
    const all = emails.map(email => (email.of === 2 ? { ...email, author, message_id: '2@example.org' } : email))
    return replyOf({ thread, emails: all }, quoted)?.audience
  }
  expect([audience('support', 0), audience('support', 2), audience('fitter', 0)]).toEqual([both, fitter, fitter])
})

it('replies to the new customer after a change of customer', () => {
  expect(replyOf({ thread, emails, customer_since: 3 }, 0)?.audience).toEqual({ to: ['dee'], cc: ['noa'] })
})

it("uses the thread's recipients for an email without its own", () => {
  expect(replyOf({ thread, emails: [{ ...headers, of: 1, last: 1 }] }, 0)?.audience).toEqual({
    to: ['dee'],
    cc: ['noa'],
  })
})

it('offers no recipients after the mailbox was deleted', () => {
  expect(replyOf({ thread: { ...thread, signature: null }, emails }, 0)).toBeNull()
})

it('offers the customer and new addresses only while they are missing', () => {
  expect(hints(fitter)).toMatchObject({ omitsCustomer: true, offered: ['kim'] })
  expect(hints({ ...fitter, cc: ['dee', 'kim'] })).toMatchObject({ omitsCustomer: false, offered: [] })
})

it('names those who wait for an answer and would not get this one', () => {
  expect(hints(both, undefined, ['fitter', 'kim'])).toMatchObject({ awaiting: ['kim'], offered: [] })
})

it("offers other recipients after a new email, but not after the agent's own change", () => {
  expect(hints(both, both)?.isOutdated).toBe(true)
  expect(hints(both, fitter)?.isOutdated).toBe(false)
})

it('gives one notice about the recipients, with its fix', () => {
  const notice = (quoted: number, audience: Audience, kept?: Audience, awaiting: string[] = []) => {
    const reply = replyOf({ thread, emails }, quoted)
    const shown = { ...audience, bcc: [], subject: '', signature: true }
    return reply && noticeOf(reply, shown, hintsOf(reply, shown, kept, { awaiting }))
  }
  expect([notice(2, { ...fitter, cc: ['kim'] }), notice(1, { ...both, cc: [] })]).toEqual([null, null])
  expect(notice(2, fitter)).toEqual({ kind: 'left_out', address: 'kim', fix: { cc: ['kim'] } })
  expect(notice(1, both)).toEqual({ kind: 'left_out', address: 'kim', fix: { cc: ['fitter', 'kim'] } })
  expect(notice(2, both, both, ['kim'])).toMatchObject({ kind: 'outdated', fix: fitter })
  expect(notice(2, both, undefined, ['kim'])).toMatchObject({ kind: 'awaiting', fix: { cc: ['fitter', 'kim'] } })
  expect(notice(2, { to: ['dee'], cc: [] })).toMatchObject({ kind: 'customer_added', fix: fitter })
  expect(notice(1, { ...both, cc: ['kim'] })).toMatchObject({ kind: 'left_out', fix: { cc: ['kim', 'fitter'] } })
})

it('lets the answered email decide every recipient and the subject', () => {
  const changes = { ...both, bcc: ['kim'], subject: 'Trade price', signature: true, quote: true, reply_to: 1 }
  expect([forAnswer(changes), forAnswer(changes, true)]).toEqual([undefined, { cc: [] }])
  expect(forAnswer({ ...changes, signature: false })).toEqual({ signature: false })
})

it('never offers the first address of a side conversation again', () => {
  const reply = replyOf({ thread, emails: [] }, 0) as Reply
  const shown = { ...fitter, bcc: [], subject: '', signature: true }
  const hints = hintsOf(reply, shown, reply.audience, { side: true })
  expect([hints.omitsCustomer, noticeOf(reply, shown, hints)]).toEqual([false, null])
})

it("uses a merged thread's subject for its customer alone", () => {
  const reply = replyOf({ thread, emails }, 0) as Reply
  const subject = (to: string[]) => subjectOf(reply, { to, cc: [], bcc: [] }, [{ address: 'kim', subject: 'Pegs' }])
  expect([['kim'], ['kim', 'dee'], ['fitter']].map(subject)).toEqual(['Pegs', 'Hi', 'Hi'])
})

it('uses the subject of the answered email for those who were on it', () => {
  const email = { ...headers, of: 1, last: 1, reply: { ...fitter, offered: [], subject: 'Again' } }
  const reply = replyOf({ thread, emails: [email] }, 0) as Reply
  expect(['fitter', 'dee'].map(to => subjectOf(reply, { to: [to], cc: [], bcc: [] }, []))).toEqual(['Again', 'Hi'])
})

it("answers a teammate's email only if the agent chooses it", () => {
  const all = emails.map(email => ({ ...email, is_from_teammate: email.of === 2 }))
  expect([0, 2].map(quoted => replyOf({ thread, emails: all }, quoted)?.audience)).toEqual([both, fitter])
})

it('quotes an email by default only if every recipient was on it', () => {
  const email = { ...headers, of: 1, last: 2, author: 'dee', cc: [{ address: 'fitter' }] }
  const quotation = (quoting: boolean, bcc: string[]) =>
    quotationOf({ thread: { ...thread, quoting }, emails: [email] }, 2, { ...both, bcc, subject: '', signature: true })
  expect(quotation(true, [])).toMatchObject({ of: 1, isDefault: true })
  expect(quotation(true, ['kim'])).toMatchObject({ isShared: false, isDefault: false })
  expect(quotation(false, [])).toMatchObject({ isShared: true, isDefault: false })
})

it("keeps a draft's recipients across a reload, until the draft is empty", async () => {
  const store = memoryStore()
  const before = new Drafts(store, 'fern')
  before.setText('s1', 'reply', 'Your price is')
  before.setAudience('s1', fitter)
  before.stop()
  const after = new Drafts(store, 'fern')
  await after.load()
  expect(after.get('s1').audience).toEqual(fitter)
  after.setText('s1', 'reply', '')
  expect(after.get('s1').audience).toBeUndefined()
  after.stop()
})

it('forgets the chosen recipients of an empty draft after leaving or a reload', async () => {
  const store = memoryStore()
  const sessions = ['empty', 'written']
  const before = new Drafts(store, 'fern')
  before.setText('written', 'reply', 'Your price is')
  for (const session of sessions) before.setEnvelope(session, fitter)
  const after = new Drafts(store, 'fern')
  await after.load()
  for (const session of sessions) before.resetIfEmpty(session)
  for (const drafts of [before, after]) {
    expect(sessions.map(session => drafts.get(session).envelope)).toEqual([undefined, fitter])
    drafts.stop()
  }
})

it("counts a linked address as the customer's, unless its email failed DMARC", () => {
  const omitsCustomer = (verification: string) => {
    const all = emails.map(email => ({ ...email, author: 'fitter', verification }))
    const reply = replyOf({ thread: { ...thread, linked_addresses: ['fitter'] }, emails: all }, 0) as Reply
    return hintsOf(reply, { ...fitter, bcc: [], subject: '', signature: true }, undefined).omitsCustomer
  }
  expect(['passed', 'unknown', 'failed'].map(omitsCustomer)).toEqual([false, false, true])
})

it('highlights the new addresses of a reply while they are among its recipients', () => {
  const email = { ...headers, of: 1, last: 1, reply: { ...both, offered: [], new: ['fitter'] } }
  const reply = replyOf({ thread, emails: [email] }, 0) as Reply
  const added = (cc: string[]) =>
    hintsOf(reply, { ...both, cc, bcc: [], subject: '', signature: true }, undefined).added
  expect([added(['fitter', 'kim']), added([])]).toEqual([['fitter'], []])
})

it("offers the people of a merged ticket's email until it is answered, and adds nobody", () => {
  const log = (...messages: [string, number, boolean?][]) =>
    messages.map(([from, at, isRecalled]) => ({ kind: 'message', from, at, isRecalled })) as TimelineItem[]
  const email = { ...headers, of: 1, last: 1, reply: { to: ['dee'], cc: ['boss', 'typo', 'lee'], offered: ['forged'] } }
  const source = { emails: { thread, emails: [email] }, items: log(['visitor', 5]) }
  const page = { thread: { ...thread, cc: [], former_addresses: ['typo'] }, emails: [] }
  const people = (items: TimelineItem[]) => mergedPeople({ emails: page, items }, [source])
  expect(people(log(['agent', 6]))).toEqual([])
  const merged = people(log(['agent', 4], ['agent', 6, true]))
  const reply = replyOf(page, 0) as Reply
  const notice = (cc: readonly string[]) => {
    const shown = { to: ['dee'], cc, bcc: [], subject: '', signature: true }
    return noticeOf(reply, shown, hintsOf(reply, shown, undefined, {}, merged))
  }
  expect(notice(reply.audience.cc)).toEqual({ kind: 'merged', address: 'boss, lee', fix: { cc: ['boss', 'lee'] } })
  expect(notice(['boss', 'lee'])).toBeNull()
})
