// Who asks. The tab keeps it, so that a reload does not ask again; it goes with the tab.
import type { AdminResponse } from '../../api/schemas.ts'
import { AdminApiError, AdminClient, passwordAuthorization, tokenAuthorization } from './admin-client.ts'
import type { Role } from './types.ts'

const KEY = 'everdesk.cluster.authorization'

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
    const isWrong = error instanceof AdminApiError && error.status === 401
    // A header takes nothing else.
    if (!isWrong || !/^[\x21-\x7e]+$/.test(secret)) throw error
    return authenticate(own, tokenAuthorization(secret))
  }
}

/** The login of before a reload, if it is still good. */
export async function restoreLogin(own: string): Promise<Login | null> {
  const authorization = loadCredential()
  return authorization ? authenticate(own, authorization).catch(() => null) : null
}

export function logout(): void {
  saveCredential(null)
}
