// The operator's credential. It is kept in session storage, so it survives a reload but not closing the tab.
import type { AdminResponse } from '../../api/schemas.ts'
import { AdminApiError, AdminClient, passwordAuthorization, tokenAuthorization } from './admin-client.ts'
import type { Role } from './types.ts'

const KEY = 'everdesk.cluster.authorization'
/** A code works only once and cannot be retried, so its request gets a longer timeout. */
const CODE_TIMEOUT_MS = 10_000

type OperatorLogin = AdminResponse<'OperatorLogin'>

export interface Login {
  client: AdminClient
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

async function authenticate(ownUrl: string, authorization: string): Promise<Login> {
  const client = new AdminClient(ownUrl, authorization)
  const me = await client.request<AdminResponse<'Operator'>>('me')
  saveCredential(authorization)
  return { client, role: me.role }
}

/** Takes the admin password or a token. Rejects as `AdminClient.request` does. */
export async function login(ownUrl: string, secret: string): Promise<Login> {
  try {
    return await authenticate(ownUrl, passwordAuthorization(secret))
  } catch (error) {
    const isWrong = error instanceof AdminApiError && error.status === 401 && !needsCode(error)
    // A token must be printable ASCII to be valid in a header.
    if (!isWrong || !/^[\x21-\x7e]+$/.test(secret)) throw error
    return authenticate(ownUrl, tokenAuthorization(secret))
  }
}

/** Whether the admin password was correct, but TOTP is on. */
export const needsCode = (error: unknown) =>
  error instanceof AdminApiError && error.problem.type === 'urn:everdesk:problem:code-required'

/**
 * Exchanges the admin password and a code for a token, only at the node that served the page. Rejects as
 * `AdminClient.request` does.
 */
export async function loginWithCode(ownUrl: string, password: string, code: string): Promise<Login> {
  // A header allows only ASCII, and Chinese keyboards can produce full-width digits.
  const headers = { 'Everdesk-Code': code.normalize('NFKC').replace(/[^a-z\d]/gi, '') }
  const client = new AdminClient(ownUrl, passwordAuthorization(password))
  const { token } = await client.request<OperatorLogin>('totp/sign-in', {
    method: 'POST',
    headers,
    timeout_ms: CODE_TIMEOUT_MS,
  })
  return authenticate(ownUrl, tokenAuthorization(token))
}

/** Turns TOTP on, and returns the recovery codes. The password alone then stops working, so a token replaces it. */
export async function enableTotp(client: AdminClient, setup: string, code: string): Promise<readonly string[]> {
  const options = { method: 'PUT', body: { setup, code }, timeout_ms: CODE_TIMEOUT_MS } as const
  if (!client.usesPassword) return (await client.request<OperatorLogin>('totp', options)).recovery_codes
  const { token, recovery_codes } = await client.replaceCredential<OperatorLogin>('totp', options)
  saveCredential(tokenAuthorization(token))
  return recovery_codes
}

/** Restores the login after a reload, if it is still valid. */
export async function restoreLogin(ownUrl: string): Promise<Login | null> {
  const authorization = loadCredential()
  return authorization ? authenticate(ownUrl, authorization).catch(() => null) : null
}

export function logout(): void {
  saveCredential(null)
}
