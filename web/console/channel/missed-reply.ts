import type { ConversationView } from '../../api/types.ts'
import { factOf } from '../desk/inbox-row.ts'

export type MissedReplyProblem = 'no_address' | 'not_emailed' | 'unsubscribed' | 'unconfirmed'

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
