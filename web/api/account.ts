// Stores the account that is signed in on this device, and sends the sign-in requests.
import { ApiError, requestAnyNode } from '../protocol/api.ts'

export interface Account {
  site: string
  /** The username. */
  name: string
  agent: string
  token: string
}

const ACCOUNT_KEY = 'everdesk.console'
const LAST_LOGIN_KEY = 'everdesk.console.last'

/** Returns null if the browser blocks storage. A login then lasts only until the page unloads. */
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

export const loadAccount = () => read<Account>(ACCOUNT_KEY)
export const saveAccount = (account: Account) => write(ACCOUNT_KEY, account)

/** Clears the account only if it still has this token, because another tab may have signed in since. */
export function clearAccount(token: string): void {
  if (loadAccount()?.token === token) write(ACCOUNT_KEY, null)
}

/** Returns the last site and username, to prefill the sign-in form. */
export const lastLogin = () => read<{ site: string; name: string }>(LAST_LOGIN_KEY) ?? { site: '', name: '' }

/** Rejects with `ApiError`. */
export async function login(nodes: readonly string[], site: string, name: string, password: string): Promise<Account> {
  const response = await requestAnyNode(nodes, 'agents/login', {
    method: 'POST',
    headers: { 'Content-Type': 'application/json' },
    body: JSON.stringify({ site, name, password }),
  })
  const { agent, token } = await response.json()
  const account = { site, name, agent, token }
  saveAccount(account)
  write(LAST_LOGIN_KEY, { site, name })
  return account
}

/** Creates the first site and its owner from a setup link, and signs the owner in. Rejects with `ApiError`. */
export async function createFirstSite(
  nodes: readonly string[],
  setup: { link: string; site: string; name: string; password: string },
  displayName: string,
): Promise<Account> {
  const response = await requestAnyNode(nodes, 'setup', {
    method: 'POST',
    headers: { 'Content-Type': 'application/json' },
    body: JSON.stringify(setup),
  })
  const account = await saveLogin(nodes, (await response.json()).token)
  // The setup link is used up, so a refusal must not fail the setup. The owner can set their name later.
  await requestAnyNode(nodes, 'me/profile', {
    method: 'PUT',
    headers: { 'Content-Type': 'application/json', Authorization: `Bearer ${account.token}` },
    body: JSON.stringify({ name: displayName }),
  }).catch(() => {})
  return account
}

/** Matches the URL fragment of a password link, and captures its token. */
const LINK = /^#(invite\..+)$/

/** Returns the token of the password link that opened this page, or null if there is none. */
export const linkFromUrl = () => LINK.exec(location.hash)?.[1] ?? null

/** Sets the password of the link's account, and signs the user in. Rejects with `ApiError`. */
export async function setPasswordByLink(nodes: readonly string[], link: string, password: string): Promise<Account> {
  const response = await requestAnyNode(nodes, 'agents/password', {
    method: 'POST',
    headers: { 'Content-Type': 'application/json' },
    body: JSON.stringify({ link, password }),
  })
  return saveLogin(nodes, (await response.json()).token)
}

/** The ticket for the second step, if a sign-in was rejected because it needs a second factor. */
export const ticketOf = async (error: unknown) => (error instanceof ApiError && (await error.problem()).ticket) || null

/** Stores a new login on this device. Rejects with `ApiError`. */
export async function saveLogin(nodes: readonly string[], token: string): Promise<Account> {
  const me = await (await requestAnyNode(nodes, 'me', { headers: { Authorization: `Bearer ${token}` } })).json()
  const account = { site: me.site, name: me.agent.name, agent: me.agent.agent, token }
  saveAccount(account)
  write(LAST_LOGIN_KEY, { site: account.site, name: account.name })
  return account
}
