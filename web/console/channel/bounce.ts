// Reads which recipients an email has bounced for, and what has happened since.
import type { MessageItem, TimelineItem } from '../desk/timeline.ts'

/** Null unless others have received the email. The first line of such a failure's detail lists who has not. */
export function bounceOf({ outbound, resentAfter }: Pick<MessageItem, 'outbound' | 'resentAfter'>) {
  const isPartial = outbound?.reason === 'some_recipients'
  // A resend that fails as a whole went only to those who had missed the email.
  const [recipients, ...causes] = (isPartial ? outbound.detail : resentAfter)?.split('\n') ?? []
  return recipients ? { recipients, cause: isPartial ? causes.join('; ') : outbound?.detail } : null
}

/** The recipients of a failed email when it failed, and those of a resend. `former` are the customer's earlier addresses. */
export function recipientsOfFailure(addresses: readonly string[], former: readonly string[], customer = '') {
  const [first] = former
  if (!first || !customer) return { failed: addresses, next: addresses }
  const next = [...new Set(addresses.map(address => (former.includes(address) ? customer : address)))]
  return { failed: addresses.includes(first) ? addresses : next.map(each => (each === customer ? first : each)), next }
}

/** Whether a later reply was sent or is being sent. It may be an edited copy of `item`. */
export const hasLaterReply = (item: MessageItem, items: readonly TimelineItem[]) =>
  items.some(
    each =>
      each.kind === 'message' &&
      each.from === 'agent' &&
      (each.seq ?? Infinity) > (item.seq ?? Infinity) &&
      !each.isRecalled &&
      each.delivery !== 'failed' &&
      each.outbound?.state !== 'failed',
  )

/** Removes the node's English introduction from a mail server's response. */
export const serverResponseOf = (detail: string) =>
  detail.replace(/^the cluster's SMTP server did not accept the email: /, '')
