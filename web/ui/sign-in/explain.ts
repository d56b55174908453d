// Turns errors from signing in, or from changing sign-in methods, into translated messages.
import { ApiError, type ProblemBody, retryAfterMs } from '../../protocol/api.ts'
import type { SignInKey, SignInTranslator } from './words.ts'

/** Text keys, by the suffix of the problem's `type`. */
const KINDS: Readonly<Record<string, SignInKey>> = {
  'wrong-code': 'sign_in_error.wrong_code',
  'code-required': 'sign_in_error.code_required',
  'used-code': 'sign_in_error.used_code',
  'recovery-code-required': 'sign_in_error.restored',
  'sign-in-expired': 'sign_in_error.expired',
  'confirmation-expired': 'sign_in_error.confirmation',
  'wrong-password': 'profile.wrong_password',
  'stale-login': 'sign_in_error.stale',
  'last-method': 'sign_in_error.last_method',
  'too-many-passkeys': 'sign_in_error.too_many_passkeys',
  'invalid-passkey': 'sign_in_error.passkey',
  'sso-required': 'sign_in.sso_required',
  'no-account': 'sign_in_error.no_account',
  'provider-failed': 'sign_in_error.provider',
}
/** These texts are followed by the node's English detail. */
const HAS_DETAIL: readonly SignInKey[] = ['sign_in_error.passkey', 'sign_in_error.provider', 'sign_in_error.other']

/** Text keys, by the name of the `DOMException` from the WebAuthn API. */
const BROWSER_ERRORS: Readonly<Record<string, SignInKey>> = {
  NotAllowedError: 'sign_in_error.passkey_canceled',
  InvalidStateError: 'sign_in_error.passkey_exists',
}

export async function explain(t: SignInTranslator, error: unknown): Promise<string> {
  if (error instanceof DOMException) return t(BROWSER_ERRORS[error.name] ?? 'sign_in_error.browser')
  if (!(error instanceof ApiError) || error.status === 0 || error.status >= 500) return t('sign_in.unreachable')
  return explainProblem(t, await error.problem())
}

export function explainProblem(t: SignInTranslator, problem: ProblemBody): string {
  const waitMs = retryAfterMs(problem)
  if (waitMs) return t('sign_in_error.blocked', { n: Math.ceil(waitMs / 60_000) })
  // Errors from the cluster's meta group have no `type`, so match on `detail`.
  if (problem.detail?.includes('already linked')) return t('sign_in_error.identity_taken')
  const key = KINDS[problem.type?.replace('urn:everdesk:problem:', '') ?? ''] ?? 'sign_in_error.other'
  return HAS_DETAIL.includes(key) && problem.detail ? `${t(key)} (${problem.detail})` : t(key)
}
