// Who asks. The tab keeps it, so that a reload does not ask again; it goes with the tab.
import type { AdminResponse } from '../../api/schemas.ts'
import { AdminApiError, AdminClient, passwordAuthorization, tokenAuthorization } from './admin-client.ts'
import type { Role } from './types.ts'

const KEY = 'everdesk.cluster.authorization'
/** A code works only once, so its request waits longer than others for the result. */
const CODE_TIMEOUT_MS = 10_000

type OperatorLogin = AdminResponse<'OperatorLogin'>

export interface Login {
  operators: AdminClient
  role: Role
}

function loadCredential(): string | null {
  try {
    return sessionStorage.getItem(KEY)
  } catch {
    return null
  }
}

function saveCredential(authorization: string | null): void {
  try {
    if (authorization) sessionStorage.setItem(KEY, authorization)
    else sessionStorage.removeItem(KEY)
  } catch {}
}

async function authenticate(own: string, authorization: string): Promise<Login> {
  const operators = new AdminClient(own, authorization)
  const me = await operators.request<AdminResponse<'Operator'>>('me').catch(async error => {
    if (!(error instanceof AdminApiError && error.status === 404)) throw error
    // A build before this route. What is not allowed is refused when it is asked for.
    await operators.request('cluster')
    return { role: 'admin' as const }
  })
  saveCredential(authorization)
  return { operators, role: me.role }
}

/** Takes the admin password or a token. Rejects as `AdminClient.request` does. */
export async function login(own: string, secret: string): Promise<Login> {
  try {
    return await authenticate(own, passwordAuthorization(secret))
  } catch (error) {
    const isWrong = error instanceof AdminApiError && error.status === 401 && !needsCode(error)
    // A header takes nothing else.
    if (!isWrong || !/^[\x21-\x7e]+$/.test(secret)) throw error
    return authenticate(own, tokenAuthorization(secret))
  }
}

/** Whether the admin password was correct, but TOTP is on. */
export const needsCode = (error: unknown) =>
  error instanceof AdminApiError && error.problem.type === 'urn:everdesk:problem:code-required'

/** Exchanges the admin password and a code for a token, at the page's own node only. Rejects as `AdminClient.request` does. */
export async function loginWithCode(own: string, password: string, code: string): Promise<Login> {
  // A header takes only ASCII, and Chinese keyboards can produce full-width digits.
  const headers = { 'Everdesk-Code': code.normalize('NFKC').replace(/[^a-z\d]/gi, '') }
  const client = new AdminClient(own, passwordAuthorization(password))
  const { token } = await client.request<OperatorLogin>('totp/sign-in', {
    method: 'POST',
    headers,
    within_ms: CODE_TIMEOUT_MS,
  })
  return authenticate(own, tokenAuthorization(token))
}

/** Turns TOTP on, and returns the recovery codes. The password alone then stops working, so a token replaces it. */
export async function enableTotp(operators: AdminClient, setup: string, code: string): Promise<readonly string[]> {
  const options = { method: 'PUT', body: { setup, code }, within_ms: CODE_TIMEOUT_MS } as const
  if (!operators.usesPassword) return (await operators.request<OperatorLogin>('totp', options)).recovery_codes
  const { token, recovery_codes } = await operators.replaceCredential<OperatorLogin>('totp', options)
  saveCredential(tokenAuthorization(token))
  return recovery_codes
}

/** The login of before a reload, if it is still good. */
export async function restoreLogin(own: string): Promise<Login | null> {
  const authorization = loadCredential()
  return authorization ? authenticate(own, authorization).catch(() => null) : null
}

export function logout(): void {
  saveCredential(null)
}
