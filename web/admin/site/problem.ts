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
  0: 'error.unreachable',
  400: 'error.invalid',
  401: 'error.forbidden',
  403: 'error.forbidden',
  404: 'error.not_found',
  409: 'error.conflict',
  412: 'error.edit_conflict',
  413: 'error.too_large',
  422: 'error.invalid',
  429: 'error.rate_limited',
}
/** Problems that have their own translated message, by the last part of their `type`. */
const KINDS: Readonly<Record<string, AdminKey>> = {
  'dot-name': 'error.dot_name',
  'invalid-email': 'error.invalid_email',
  'no-email': 'error.no_email',
  'email-unavailable': 'error.email_off',
  'email-not-sent': 'error.email_not_sent',
  'provider-failed': 'error.sso_provider',
  'linking-customers': 'error.linking_customers',
}
/** With these statuses, the server's detail names the invalid field or the conflict. */
const HAS_DETAIL = new Set([400, 403, 409, 422])

/** A form's save failed with `cause`, after a step that could not be reverted. */
export class PartlySaved extends Error {
  constructor(cause: unknown) {
    super('partly saved', { cause })
  }
}

export async function toProblem(error: unknown): Promise<Problem> {
  if (error instanceof PartlySaved) return { ...(await toProblem(error.cause)), text: 'error.partly_saved' }
  // WebCrypto and IndexedDB raise these.
  if (error instanceof DOMException && ['OperationError', 'DataError', 'QuotaExceededError'].includes(error.name))
    return { status: 0, text: 'error.key_storage', detail: '' }
  if (!(error instanceof ApiError)) throw error
  const { status } = error
  const { type = '', detail = '' } = await error.problem()
  const text = KINDS[type.replace('urn:everdesk:problem:', '')]
  // The detail adds information only if it comes from a mail server or a provider.
  if (text)
    return { status, text, detail: text === 'error.email_not_sent' || text === 'error.sso_provider' ? detail : '' }
  return { status, text: TEXTS[status] ?? 'error.unavailable', detail: HAS_DETAIL.has(status) ? detail : '' }
}
