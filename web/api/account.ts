// Who is logged in on this device, and how somebody logs in.
import { ApiError, requestAnyNode } from '../protocol/api.ts'

export interface Account {
  site: string
  /** The name of the login. */
  name: string
  agent: string
  token: string
}

const ACCOUNT = 'everdesk.console'
const LAST = 'everdesk.console.last'

/** Browsers may forbid storage: then a login lasts as long as the page. */
function read<T>(key: string): T | null {
  try {
    return JSON.parse(localStorage.getItem(key) ?? 'null')
  } catch {
    return null
  }
}

function write(key: string, value: unknown) {
  try {
    if (value === null) localStorage.removeItem(key)
    else localStorage.setItem(key, JSON.stringify(value))
  } catch {}
}

export const loadAccount = () => read<Account>(ACCOUNT)
export const saveAccount = (account: Account) => write(ACCOUNT, account)

/** Another page may have logged in anew meanwhile. */
export function clearAccount(token: string): void {
  if (loadAccount()?.token === token) write(ACCOUNT, null)
}

/** What the form begins with. */
export const lastLogin = () => read<{ site: string; name: string }>(LAST) ?? { site: '', name: '' }

/** Rejects with `ApiError`. */
export async function login(nodes: readonly string[], site: string, name: string, password: string): Promise<Account> {
  const answer = await requestAnyNode(nodes, 'agents/login', {
    method: 'POST',
    headers: { 'Content-Type': 'application/json' },
    body: JSON.stringify({ site, name, password }),
  })
  const { agent, token } = await answer.json()
  const account = { site, name, agent, token }
  saveAccount(account)
  write(LAST, { site, name })
  return account
}

/** Makes the first site and its owner with the link of a cluster's first start, and logs them in. Rejects with `ApiError`. */
export async function createFirstSite(
  nodes: readonly string[],
  start: { link: string; site: string; name: string; password: string },
): Promise<Account> {
  const answer = await requestAnyNode(nodes, 'setup', {
    method: 'POST',
    headers: { 'Content-Type': 'application/json' },
    body: JSON.stringify(start),
  })
  return saveLogin(nodes, (await answer.json()).token)
}

/** What begins the address behind a link by which somebody sets their password. */
const LINK = /^#(invite\..+)$/

/** The link by which this page was opened, if it was. */
export const linkFromUrl = () => LINK.exec(location.hash)?.[1] ?? null

/** Sets the password of who has the link, and logs them in. Rejects with `ApiError`. */
export async function setPasswordByLink(nodes: readonly string[], link: string, password: string): Promise<Account> {
  const answer = await requestAnyNode(nodes, 'agents/password', {
    method: 'POST',
    headers: { 'Content-Type': 'application/json' },
    body: JSON.stringify({ link, password }),
  })
  return saveLogin(nodes, (await answer.json()).token)
}

/** The ticket for the second step, if a sign-in was rejected because it needs a second factor. */
export const ticketOf = async (error: unknown) => (error instanceof ApiError && (await error.problem()).ticket) || null

/** Stores a new login on this device. Rejects with `ApiError`. */
export async function saveLogin(nodes: readonly string[], token: string): Promise<Account> {
  const me = await (await requestAnyNode(nodes, 'me', { headers: { Authorization: `Bearer ${token}` } })).json()
  const account = { site: me.site, name: me.agent.name, agent: me.agent.agent, token }
  saveAccount(account)
  write(LAST, { site: account.site, name: account.name })
  return account
}
