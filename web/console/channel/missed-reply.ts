import type { ConversationView } from '../../api/types.ts'
import { findLast } from '../../ui/list.ts'
import { factOf } from '../desk/inbox-row.ts'
import type { TimelineItem } from '../desk/timeline.ts'

export type MissedReplyProblem = 'no_address' | 'not_emailed' | 'unsubscribed' | 'unconfirmed'
export type EmailFailure = 'email_failed' | 'earlier_email_failed'

/** Returns why a reply does not reach a chat visitor who has left, or null if it is emailed to them. */
export function missedReplyProblem(
  view: ConversationView,
  { isEmailOn, isUnsubscribed }: { isEmailOn: boolean; isUnsubscribed: boolean },
): MissedReplyProblem | null {
  if (!factOf(view, 'email')) return 'no_address'
  if (!isEmailOn) return 'not_emailed'
  if (isUnsubscribed) return 'unsubscribed'
  return view.attributes.visitor.email ? null : 'unconfirmed'
}

/** A corrected address gets only the replies after a sign-in, because the earlier ones may be someone else's. */
export function emailFailure(items: readonly TimelineItem[]): EmailFailure {
  const last = findLast(items, item =>
    item.kind === 'activity' ? item.activity === 'merged' : item.kind === 'message' && item.agent !== null,
  )
  return last?.kind === 'activity' ? 'earlier_email_failed' : 'email_failed'
}
