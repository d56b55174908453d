// Finds a customer who still waits for an answer, because every reply since their email went only to other people.
import { useLayoutEffect } from 'preact/hooks'
import { emailAt } from '../channel/audience.ts'
import type { ThreadEmails } from '../channel/email-drafts.ts'
import type { Conversation, ConversationState } from '../desk/conversation.ts'
import { hasRecipient, RECIPIENT_FIELDS } from '../desk/envelope.ts'
import { useScreen } from '../use-screen.ts'
import { customerAddresses } from './customer-addresses.ts'
import { useEmails } from './emails.ts'

/** Records that customer for Resolve. It reads the log, because the ticket follows a reply only seconds later. */
export function useLeftOutCustomer(state: ConversationState, isSide: boolean): void {
  const { desk } = useScreen()
  const page = useEmails(state)
  useLayoutEffect(() => {
    const conversation = desk.conversation(state.session)
    conversation.leftOut = page && !isSide ? leftOutCustomer(page, state.items, conversation.lastEnvelope) : []
  }, [page, state.items, isSide])
}

/** Returns their address, if any. Uses `lastEnvelope` for a reply whose headers have not loaded yet. */
export function leftOutCustomer(
  { thread, emails, customer_since = 0 }: ThreadEmails,
  items: ConversationState['items'],
  lastEnvelope: Conversation['lastEnvelope'],
): string[] {
  if (!thread) return []
  let isWaiting = false
  let isLeftOut = false
  for (const item of items) {
    if (item.kind === 'activity' && item.activity === 'closed') isWaiting = false
    if (item.kind !== 'message' || item.isRecalled || item.delivery === 'failed') continue
    if (item.seq !== null && item.seq <= customer_since) continue
    const email = emailAt(emails, item.seq ?? 0)
    const customer = customerAddresses(thread, email)
    if (item.from === 'agent' || item.bot || email?.is_from_teammate) {
      const envelope = item.delivery ? lastEnvelope : undefined
      // Without recipients of its own, a reply goes to the customer.
      isLeftOut = email
        ? !RECIPIENT_FIELDS.some(field => email[field].some(({ address }) => customer.includes(address)))
        : Boolean(envelope?.to) && !customer.some(address => hasRecipient(envelope, address))
      isWaiting &&= isLeftOut
    } else if (item.from === 'visitor' && (!email || customer.includes(email.author))) {
      isLeftOut &&= isWaiting
      isWaiting = true
    }
  }
  return isWaiting && isLeftOut ? [thread.to] : []
}
