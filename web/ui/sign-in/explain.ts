// Translates the reasons why a sign-in, or a change of the sign-in methods, has failed.
import { ApiError, type ProblemBody, retryAfterMs } from '../../protocol/api.ts'
import type { SignInKey, SignInTranslator } from './words.ts'

/** Text keys, by the suffix of the problem's `type`. */
const KINDS: Readonly<Record<string, SignInKey>> = {
  'wrong-code': 'failed.wrong_code',
  'used-code': 'failed.used_code',
  'recovery-code-required': 'failed.restored',
  'sign-in-expired': 'failed.expired',
  'confirmation-expired': 'failed.confirmation',
  'wrong-password': 'you.wrong',
  'stale-login': 'failed.stale',
  'last-method': 'failed.last_method',
  'too-many-passkeys': 'failed.many_passkeys',
  'invalid-passkey': 'failed.passkey',
  'sso-required': 'in.sso_required',
  'no-account': 'failed.no_account',
  'provider-failed': 'failed.provider',
}
/** These texts are followed by the node's English detail. */
const HAS_DETAIL: readonly SignInKey[] = ['failed.passkey', 'failed.provider', 'failed.other']

/** Text keys, by the name of the `DOMException` from the WebAuthn API. */
const BROWSER_ERRORS: Readonly<Record<string, SignInKey>> = {
  NotAllowedError: 'failed.passkey_canceled',
  InvalidStateError: 'failed.passkey_exists',
}

export async function explain(t: SignInTranslator, error: unknown): Promise<string> {
  if (error instanceof DOMException) return t(BROWSER_ERRORS[error.name] ?? 'failed.browser')
  if (!(error instanceof ApiError) || error.status === 0 || error.status >= 500) return t('in.nobody')
  return explainProblem(t, await error.problem())
}

export function explainProblem(t: SignInTranslator, problem: ProblemBody): string {
  const waitMs = retryAfterMs(problem)
  if (waitMs) return t('failed.blocked', { n: Math.ceil(waitMs / 60_000) })
  // Errors from the cluster's meta group have no `type`, so match on `detail`.
  if (problem.detail?.includes('already linked')) return t('failed.identity_taken')
  const key = KINDS[problem.type?.replace('urn:everdesk:problem:', '') ?? ''] ?? 'failed.other'
  return HAS_DETAIL.includes(key) && problem.detail ? `${t(key)} (${problem.detail})` : t(key)
}
