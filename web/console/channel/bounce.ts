// Reads which recipients an email has bounced for, and what has happened since.
import type { MessageItem, TimelineItem } from '../desk/timeline.ts'

/** Null unless others have received the email. The first line of such a failure's detail lists who has not. */
export function bounceOf({ outbound, resentAfter }: Pick<MessageItem, 'outbound' | 'resentAfter'>) {
  const isPartial = outbound?.reason === 'some_recipients'
  // A resend that fails as a whole went only to those who had missed the email.
  const [recipients, ...causes] = (isPartial ? outbound.detail : resentAfter)?.split('\n') ?? []
  return recipients ? { recipients, cause: isPartial ? causes.join('; ') : outbound?.detail } : null
}

/** The node's note about a corrected address. */
export const ADDRESS_CHANGE = /^The customer's address was changed from (?<before>\S+) to (?<after>\S+)\.$/

/** The node readdresses a failed email when the customer's address is corrected. Returns the addresses that failed. */
export function addressesAtFailure(item: MessageItem, addresses: readonly string[], items: readonly TimelineItem[]) {
  return items.reduceRight((later, each) => {
    if (each.kind !== 'note' || each.from !== 'system' || each.at <= (item.failedAt ?? Infinity)) return later
    const { before, after } = ADDRESS_CHANGE.exec(each.text)?.groups ?? {}
    return before && !later.includes(before) ? later.map(address => (address === after ? before : address)) : later
  }, addresses)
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
