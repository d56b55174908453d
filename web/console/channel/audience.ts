// Chooses the default recipients of a reply by email, and the alternatives that the composer offers.
import { findLast } from '../../ui/list.ts'
import type { Draft } from '../desk/drafts.ts'
import { type Audience, type Envelope, hasRecipient, RECIPIENT_FIELDS } from '../desk/envelope.ts'
import type { Ticket } from '../desk/tickets.ts'
import type { TimelineItem } from '../desk/timeline.ts'
import { customerAddresses } from '../email-cards/customer-addresses.ts'
import type { ThreadEmails } from './email-drafts.ts'

export interface Reply {
  audience: Audience
  customer: Audience
  /** Each of these reaches the customer. */
  customerAddresses: readonly string[]
  /** Those of `audience` who were on no earlier email, or not on our last reply. */
  added: readonly string[]
  offered: readonly string[]
  /** That of the answered email. */
  subject: string
  threadSubject: string
}

/** The reply to the quoted email, or else to the newest one that is no teammate's. Null if the mailbox was deleted. */
export function replyOf({ thread, emails, customer_since = 0 }: ThreadEmails, quoted: number): Reply | null {
  if (typeof thread?.signature !== 'string') return null
  const chosen = emailAt(emails, quoted)
  // Emails from before a change of customer would address the earlier one.
  const current = emails.filter(
    ({ reply, of, is_from_teammate }) => reply && !is_from_teammate && (of ?? 0) > customer_since,
  )
  const answered = chosen ?? findLast(current, email => !isColleaguesForward(email, customerAddresses(thread)))
  const reply = answered?.reply
  const customer = { to: [thread.to], cc: thread.cc }
  const { to, cc } = reply ?? customer
  return {
    audience: { to, cc },
    customer,
    customerAddresses: customerAddresses(thread, answered),
    added: reply?.new ?? [],
    offered: reply?.offered ?? [],
    subject: reply?.subject || thread.subject,
    threadSubject: thread.subject,
  }
}

/** The recipients of a draft that was started before the customer's address changed. Null for any other draft. */
export function readdress({ thread }: ThreadEmails, { audience, envelope }: Pick<Draft, 'audience' | 'envelope'>) {
  const isFormer = (address: string) => thread?.former_addresses?.includes(address)
  if (!thread || !audience || ![...audience.to, ...audience.cc].some(isFormer)) return null
  const replace = (addresses: readonly string[]) => [
    ...new Set(addresses.map(one => (isFormer(one) ? thread.to : one))),
  ]
  const edited = { ...envelope }
  for (const field of RECIPIENT_FIELDS) {
    if (edited[field]) edited[field] = replace(edited[field])
  }
  return { audience: { to: replace(audience.to), cc: replace(audience.cc) }, envelope: envelope && edited }
}

/** Whether staff sent it from a mail program without the customer. Everdesk's own emails have no `message_id`. */
function isColleaguesForward(
  { message_id, author, reply }: ThreadEmails['emails'][number],
  customer: string[],
): boolean {
  const audience = [...(reply?.to ?? []), ...(reply?.cc ?? [])]
  // A reply to an incoming email goes to its author.
  return Boolean(message_id) && ![author, ...customer].some(address => audience.includes(address))
}

interface Log {
  emails?: ThreadEmails | null | undefined
  items: readonly TimelineItem[]
}

/** The people on the merged tickets' unanswered emails. They are only offered, because a reply may not be for them. */
export function mergedPeople(target: Log, sources: readonly Log[]): string[] {
  const lastAt = ({ items }: Log, from: 'visitor' | 'agent') =>
    findLast(items, item => item.kind === 'message' && item.from === from && !item.isRecalled)?.at ?? 0
  const people = sources.flatMap(source => {
    const isUnanswered = lastAt(source, 'visitor') > Math.max(lastAt(source, 'agent'), lastAt(target, 'agent'))
    const reply = isUnanswered && source.emails ? replyOf(source.emails, 0) : null
    return reply ? [...reply.audience.to, ...reply.audience.cc] : []
  })
  return [...new Set(people)].filter(address => !target.emails?.thread?.former_addresses?.includes(address))
}

export type Hints = ReturnType<typeof hintsOf>

/** `kept` are the default recipients from when the draft was started. A side conversation has no customer. */
export function hintsOf(
  reply: Reply,
  shown: Envelope,
  kept: Audience | undefined,
  { awaiting = [], side = false }: Partial<Ticket> = {},
  merged: readonly string[] = [],
) {
  const isMissing = (address: string) => !hasRecipient(shown, address)
  const differs = (audience: Audience) => keyOf(audience) !== keyOf(reply.audience)
  return {
    isOutdated: kept !== undefined && differs(kept) && differs(shown),
    isSide: side,
    omitsCustomer: !side && reply.customerAddresses.every(isMissing),
    added: reply.added.filter(address => !isMissing(address)),
    awaiting: awaiting.filter(isMissing),
    offered: reply.offered.filter(address => isMissing(address) && !awaiting.includes(address)),
    merged: merged.filter(isMissing),
  }
}

export interface Notice {
  kind: 'outdated' | 'awaiting' | 'customer_added' | 'left_out' | 'merged'
  address: string
  /** The recipients that settle it. */
  fix: Partial<Envelope>
}

/** The most important difference between the shown recipients and the expected ones. The composer shows only one. */
export function noticeOf({ audience, customer }: Reply, shown: Envelope, hints: Hints): Notice | null {
  const expected = [...audience.to, ...audience.cc]
  const adding = (address: string) => ({ address, fix: { cc: [...shown.cc, address] } })
  if (hints.isOutdated) return { kind: 'outdated', address: expected.join(', '), fix: audience }
  // Its first address may be mistyped, and must not be offered again.
  if (hints.isSide) return null
  if (hints.awaiting[0]) return { kind: 'awaiting', ...adding(hints.awaiting[0]) }
  const added = customer.to.find(address => hasRecipient(shown, address) && !expected.includes(address))
  if (added) {
    const without = (addresses: readonly string[]) => addresses.filter(address => address !== added)
    const to = without(shown.to).length > 0 ? without(shown.to) : audience.to
    return { kind: 'customer_added', address: added, fix: { to, cc: without(shown.cc), bcc: without(shown.bcc) } }
  }
  // An empty Cc is what Reply means, as opposed to Reply all.
  const isReplyAll = shown.cc.length > 0 || audience.cc.length === 0
  const missing = (isReplyAll ? [...expected, ...hints.offered] : audience.to).find(
    address => !hasRecipient(shown, address),
  )
  if (missing) return { kind: 'left_out', ...adding(missing) }
  if (!isReplyAll || hints.merged.length === 0) return null
  return { kind: 'merged', address: hints.merged.join(', '), fix: { cc: [...shown.cc, ...hints.merged] } }
}

/** The email that a reply can quote, and whether it is quoted unless the agent chooses otherwise. */
export function quotationOf({ thread, emails }: ThreadEmails, seq: number, shown: Envelope) {
  const email = emailAt(emails, seq)
  if (!email?.of || !thread) return null
  const { of, author, from, reply_to = [], to, cc, bcc } = email
  const known = [author, ...[from, ...reply_to, ...to, ...cc, ...bcc].map(each => each?.address)]
  const isShared = RECIPIENT_FIELDS.every(field => shown[field].every(address => known.includes(address)))
  return { of, author, isShared, isDefault: thread.quoting && isShared }
}

/** The subject of the answered email. Someone who was not on it gets that of their own thread, as from the node. */
export function subjectOf(
  { audience, subject, threadSubject, customerAddresses }: Reply,
  shown: Omit<Envelope, 'subject' | 'signature'>,
  sources: readonly { address: string; subject?: string | null | undefined }[],
): string {
  if (shown.to.every(address => [...audience.to, ...audience.cc].includes(address))) return subject
  if (customerAddresses.some(address => hasRecipient(shown, address))) return threadSubject
  return sources.find(({ address }) => address === shown.to[0])?.subject ?? threadSubject
}

/** The email to which the message at `seq` belongs. */
export const emailAt = (emails: ThreadEmails['emails'], seq: number) =>
  emails.find(({ of, last }) => of && of <= seq && seq <= (last ?? of))

export const keyOf = ({ to, cc }: Audience) => [...to, ...cc].sort().join()
