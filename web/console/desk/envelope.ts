// The recipients and subject of a reply by email.
import type { EmailEnvelope } from '../../protocol/frames.ts'

export type Envelope = Required<Omit<EmailEnvelope, 'quote' | 'reply_to'>>
export type Audience = Pick<Envelope, 'to' | 'cc'>
export const RECIPIENT_FIELDS = ['to', 'cc', 'bcc'] as const
const RECIPIENTS_MAX = 50
const ADDRESS = /^[\w!#$%&'*+/=?^`{|}~-]+(\.[\w!#$%&'*+/=?^`{|}~-]+)*@[a-z\d-]+(\.[a-z\d-]+)+$/

export const isAddress = (text: string) => ADDRESS.test(text)

export const hasRecipient = (envelope: EmailEnvelope | undefined, address = '') =>
  RECIPIENT_FIELDS.some(field => envelope?.[field]?.includes(address))

/** The defaults with the agent's changes. Without either, the reply is a plain message to the thread. */
export const envelopeOf = (
  defaults: Envelope | null | undefined,
  changes: EmailEnvelope | undefined,
): EmailEnvelope | undefined => (defaults || changes ? { ...defaults, ...changes } : undefined)

/** The changes that remain when another email or customer decides the recipients, the subject and the quotation. */
export function forAnswer({ signature }: EmailEnvelope = {}, dropsCc = false): EmailEnvelope | undefined {
  const kept = signature === false ? { signature } : undefined
  return dropsCc ? { ...kept, cc: [] } : kept
}

/** Why the email cannot be sent, or null. The node fills in the fields that are absent. */
export function envelopeProblem(envelope: EmailEnvelope): 'no_recipient' | 'invalid' | 'too_many' | null {
  const all = RECIPIENT_FIELDS.flatMap(field => envelope[field] ?? [])
  if (envelope.to?.length === 0) return 'no_recipient'
  if (!all.every(isAddress)) return 'invalid'
  return all.length > RECIPIENTS_MAX ? 'too_many' : null
}
