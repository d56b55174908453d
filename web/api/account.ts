// Who is logged in on this device, and how somebody logs in.
import { ask } from '../protocol/api.ts'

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

export const keptAccount = () => read<Account>(ACCOUNT)
export const keepAccount = (account: Account) => write(ACCOUNT, account)

/** Another page may have logged in anew meanwhile. */
export function forgetAccount(token: string): void {
  if (keptAccount()?.token === token) write(ACCOUNT, null)
}

/** What the form begins with. */
export const lastLogin = () => read<{ site: string; name: string }>(LAST) ?? { site: '', name: '' }

/** Rejects with `Refused`. */
export async function login(nodes: readonly string[], site: string, name: string, password: string): Promise<Account> {
  const answer = await ask(nodes, 'agents/login', {
    method: 'POST',
    headers: { 'Content-Type': 'application/json' },
    body: JSON.stringify({ site, name, password }),
  })
  const { agent, token } = await answer.json()
  const account = { site, name, agent, token }
  keepAccount(account)
  write(LAST, { site, name })
  return account
}

/** Makes the first site and its owner with the link of a cluster's first start, and logs them in. Rejects with `Refused`. */
export async function startSite(
  nodes: readonly string[],
  start: { link: string; site: string; name: string; password: string },
): Promise<Account> {
  const answer = await ask(nodes, 'setup', {
    method: 'POST',
    headers: { 'Content-Type': 'application/json' },
    body: JSON.stringify(start),
  })
  return keepLogin(nodes, (await answer.json()).token)
}

/** What begins the address behind a link by which somebody sets their password. */
const LINK = /^#(invite\..+)$/

/** The link by which this page was opened, if it was. */
export const linkInAddress = () => LINK.exec(location.hash)?.[1] ?? null

/** Sets the password of who has the link, and logs them in. Rejects with `Refused`. */
export async function setPasswordByLink(nodes: readonly string[], link: string, password: string): Promise<Account> {
  const answer = await ask(nodes, 'agents/password', {
    method: 'POST',
    headers: { 'Content-Type': 'application/json' },
    body: JSON.stringify({ link, password }),
  })
  return keepLogin(nodes, (await answer.json()).token)
}

async function keepLogin(nodes: readonly string[], token: string): Promise<Account> {
  const me = await (await ask(nodes, 'me', { headers: { Authorization: `Bearer ${token}` } })).json()
  const account = { site: me.site, name: me.agent.name, agent: me.agent.agent, token }
  keepAccount(account)
  write(LAST, { site: account.site, name: account.name })
  return account
}
