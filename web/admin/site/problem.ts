// Converts errors into messages that explain what to do next.
import { ApiError } from '../../protocol/api.ts'
import type { AdminKey } from '../words.ts'

export interface Problem {
  /** The HTTP status, or 0 if no node responded. */
  status: number
  text: AdminKey
  /** The server's explanation, in English. Empty if `text` is enough. */
  detail: string
}

const TEXTS: Record<number, AdminKey> = {
  0: 'bad.nobody',
  400: 'bad.wrong',
  401: 'bad.forbidden',
  403: 'bad.forbidden',
  404: 'bad.gone',
  409: 'bad.taken',
  412: 'bad.changed',
  413: 'bad.large',
  422: 'bad.wrong',
  429: 'bad.many',
}
/** Problems that have their own translated message, by the last part of their `type`. */
const KINDS: Readonly<Record<string, AdminKey>> = {
  'invalid-email': 'bad.email',
  'no-email': 'bad.no_email',
  'email-unavailable': 'bad.email_off',
  'email-not-sent': 'bad.email_not_sent',
  'provider-failed': 'bad.provider',
}
/** With these statuses, the server's detail names the invalid field or the conflict. */
const HAS_DETAIL = new Set([400, 403, 409, 422])

export async function toProblem(error: unknown): Promise<Problem> {
  // WebCrypto and IndexedDB raise these.
  if (error instanceof DOMException && ['OperationError', 'DataError', 'QuotaExceededError'].includes(error.name))
    return { status: 0, text: 'bad.keys', detail: '' }
  if (!(error instanceof ApiError)) throw error
  const { status } = error
  const { type = '', detail = '' } = HAS_DETAIL.has(status) ? await error.problem() : {}
  const text = KINDS[type.replace('urn:everdesk:problem:', '')]
  // The detail adds information only if it comes from a mail server or a provider.
  if (text) return { status, text, detail: text === 'bad.email_not_sent' || text === 'bad.provider' ? detail : '' }
  return { status, text: TEXTS[status] ?? 'bad.later', detail }
}
