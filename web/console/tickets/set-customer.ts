import type { Conversation } from '../desk/conversation.ts'
import type { Desk } from '../desk/desk.ts'
import { forAnswer } from '../desk/envelope.ts'
import type { Contact } from './contacts.ts'

/** Gives an email thread to this customer, and addresses its draft to them, with `cc` if there is one. */
export async function setCustomer(desk: Desk, conversation: Conversation, { address, name }: Contact, cc?: string) {
  const { session } = conversation
  await desk.api.write('POST', `conversations/${session}/ticket/customer`, { address, ...(name && { name }) })
  desk.tickets.invalidate(session)
  // The composer must know of the change first, or it would keep the previous customer again.
  await conversation.refresh()
  desk.drafts.setAudience(session, undefined)
  const envelope = forAnswer(desk.drafts.get(session).envelope)
  desk.drafts.setEnvelope(session, cc ? { ...envelope, cc: [cc] } : envelope)
}
