// Who asks. The tab keeps it, so that a reload does not ask again; it goes with the tab.
import type { AdminResponse } from '../../api/schemas.ts'
import { Operators, Refusal, withPassword, withToken } from './operators.ts'
import type { Role } from './types.ts'

const KEY = 'everdesk.cluster.authorization'

export interface Login {
  operators: Operators
  role: Role
}

function kept(): string | null {
  try {
    return sessionStorage.getItem(KEY)
  } catch {
    return null
  }
}

function keep(authorization: string | null): void {
  try {
    if (authorization) sessionStorage.setItem(KEY, authorization)
    else sessionStorage.removeItem(KEY)
  } catch {}
}

async function enter(own: string, authorization: string): Promise<Login> {
  const operators = new Operators(own, authorization)
  const me = await operators.ask<AdminResponse<'Operator'>>('me').catch(async error => {
    if (!(error instanceof Refusal && error.status === 404)) throw error
    // A build before this route. What is not allowed is refused when it is asked for.
    await operators.ask('cluster')
    return { role: 'admin' as const }
  })
  keep(authorization)
  return { operators, role: me.role }
}

/** Takes the admin password or a token. Rejects as `Operators.ask` does. */
export async function login(own: string, secret: string): Promise<Login> {
  try {
    return await enter(own, withPassword(secret))
  } catch (error) {
    const isWrong = error instanceof Refusal && error.status === 401
    // A header takes nothing else.
    if (!isWrong || !/^[\x21-\x7e]+$/.test(secret)) throw error
    return enter(own, withToken(secret))
  }
}

/** The login of before a reload, if it is still good. */
export async function loginAgain(own: string): Promise<Login | null> {
  const authorization = kept()
  return authorization ? enter(own, authorization).catch(() => null) : null
}

export function logout(): void {
  keep(null)
}
