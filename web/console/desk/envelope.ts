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

/** The agent's changes without their choice to quote, which applies to one email only. */
export function withoutQuote({ quote: _, reply_to: __, ...others }: EmailEnvelope = {}): EmailEnvelope | undefined {
  return Object.keys(others).length > 0 ? others : undefined
}

/** The agent's changes after they click Reply or Reply all on an email, which then decides To and Cc. */
export function forAnswer(
  { to: _, cc: __, ...others }: EmailEnvelope = {},
  dropsCc: boolean,
): EmailEnvelope | undefined {
  return withoutQuote(dropsCc ? { ...others, cc: [] } : others)
}

/** Why the email cannot be sent, or null. The node fills in the fields that are absent. */
export function envelopeProblem(envelope: EmailEnvelope): 'no_recipient' | 'invalid' | 'too_many' | null {
  const all = RECIPIENT_FIELDS.flatMap(field => envelope[field] ?? [])
  if (envelope.to?.length === 0) return 'no_recipient'
  if (!all.every(isAddress)) return 'invalid'
  return all.length > RECIPIENTS_MAX ? 'too_many' : null
}
