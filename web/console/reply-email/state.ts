// What the line under a chat reply says about its email.
import { findLast } from '../../ui/list.ts'
import type { ConversationState } from '../desk/conversation.ts'
import { factOf } from '../desk/inbox-row.ts'
import type { MessageItem, TimelineItem } from '../desk/timeline.ts'

const REASONS = ['unsubscribed', 'account_off', 'unreachable', 'unconfirmed', 'expired'] as const

export const failureOf = (reason: string | undefined) => REASONS.find(each => each === reason) ?? 'other'

export const awaitsConfirmation = (item: TimelineItem) =>
  item.kind !== 'activity' &&
  !item.isRecalled &&
  item.emailed?.state === 'queued' &&
  item.emailed.reason === 'unconfirmed'

/** When the confirmation request was sent, if `item` is the last reply that waits for it. One card serves them all. */
export function confirmationSentAt(item: MessageItem, items: readonly TimelineItem[]): number | undefined {
  const waiting = items.filter((each): each is MessageItem => awaitsConfirmation(each))
  if (waiting.at(-1)?.key !== item.key) return undefined
  return waiting.find(({ emailed }) => emailed?.detail === item.emailed?.detail)?.emailed?.at
}

export const isLastMessage = (item: MessageItem, items: readonly TimelineItem[]) =>
  findLast(items, each => each.kind === 'message' && !each.isRecalled)?.key === item.key

/** An import ends a chat with its first `closed` event. What became of the replies before it is unknown. */
export function isImported(item: MessageItem, { view, items }: ConversationState): boolean {
  const end = items.findIndex(each => each.kind === 'activity' && each.activity === 'closed')
  return Boolean(view?.attributes.conversation.$imported) && items.slice(0, end + 1).some(({ key }) => key === item.key)
}

export function hasAddress({ view, customer }: ConversationState): boolean {
  if (view && factOf(view, 'email')) return true
  // Only an anonymous chat uses the address of a linked customer.
  return !view?.identified && customer?.scope === 'customer' && Boolean(customer.customer.email)
}
