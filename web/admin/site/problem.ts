// What went wrong, in words that say what to do next.
import { ApiError } from '../../protocol/api.ts'
import type { AdminKey } from '../words.ts'

export interface Problem {
  /** The HTTP status; 0: no node answered. */
  status: number
  text: AdminKey
  /** What the node said of it, in English; empty where `text` says enough. */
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
/** Problems that the pages explain themselves, by the end of their `type`. */
const KINDS: Readonly<Record<string, AdminKey>> = {
  'invalid-email': 'bad.email',
  'no-email': 'bad.no_email',
  'email-unavailable': 'bad.email_off',
  'email-not-sent': 'bad.email_not_sent',
  'provider-failed': 'bad.provider',
}
/** Here the node names the field that is wrong, or what is in the way. */
const HAS_DETAIL = new Set([400, 403, 409, 422])

export async function toProblem(error: unknown): Promise<Problem> {
  // WebCrypto and IndexedDB raise these.
  if (error instanceof DOMException && ['OperationError', 'DataError', 'QuotaExceededError'].includes(error.name))
    return { status: 0, text: 'bad.keys', detail: '' }
  if (!(error instanceof ApiError)) throw error
  const { status } = error
  const { type = '', detail = '' } = HAS_DETAIL.has(status) ? await error.problem() : {}
  const text = KINDS[type.replace('urn:everdesk:problem:', '')]
  // Only the reason of a mail server or a provider adds something to a translated text.
  if (text) return { status, text, detail: text === 'bad.email_not_sent' || text === 'bad.provider' ? detail : '' }
  return { status, text: TEXTS[status] ?? 'bad.later', detail }
}
