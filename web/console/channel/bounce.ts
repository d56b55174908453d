// Reads which recipients an email has bounced for.
import type { MessageItem } from '../desk/timeline.ts'

/** Null unless others have received the email. The first line of such a failure's detail lists who has not. */
export function bounceOf({ outbound, resentAfter }: Pick<MessageItem, 'outbound' | 'resentAfter'>) {
  const isPartial = outbound?.reason === 'some_recipients'
  // A resend that fails as a whole went only to those who had missed the email.
  const [recipients, ...causes] = (isPartial ? outbound.detail : resentAfter)?.split('\n') ?? []
  return recipients ? { recipients, cause: isPartial ? causes.join('; ') : outbound?.detail } : null
}
