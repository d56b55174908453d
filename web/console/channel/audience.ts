// Chooses the default recipients of a reply by email, and the alternatives that the composer offers.
import { findLast } from '../../ui/list.ts'
import { type Audience, type Envelope, RECIPIENT_FIELDS } from '../desk/envelope.ts'
import type { ThreadEmails } from './email-drafts.ts'

export interface Reply {
  audience: Audience
  customer: Audience
  offered: readonly string[]
  subject: string
}

/** The reply to the quoted email, or else to the newest one. Null if the node cannot send composed emails. */
export function replyOf({ thread, emails }: ThreadEmails, quoted: number): Reply | null {
  if (typeof thread?.signature !== 'string') return null
  const chosen = emails.find(({ of, last }) => of && of <= quoted && quoted <= (last ?? of))
  const reply = (chosen ?? findLast(emails, email => Boolean(email.reply)))?.reply
  const customer = { to: [thread.to], cc: thread.cc }
  const { to, cc } = reply ?? customer
  return { audience: { to, cc }, customer, offered: reply?.offered ?? [], subject: (chosen ?? thread).subject }
}

/** `kept` are the default recipients from when the draft was started. */
export function hintsOf(reply: Reply, shown: Envelope, kept: Audience | undefined) {
  const isMissing = (address: string) => RECIPIENT_FIELDS.every(field => !shown[field].includes(address))
  const differs = (audience: Audience) => keyOf(audience) !== keyOf(reply.audience)
  return {
    isOutdated: kept !== undefined && differs(kept) && differs(shown),
    omitsCustomer: reply.customer.to.some(isMissing),
    offered: reply.offered.filter(isMissing),
  }
}

const keyOf = ({ to, cc }: Audience) => [...to, ...cc].sort().join()
