// Stores the state of a single sign-on flow in `sessionStorage` while the user is at the identity provider.
// Invariant: the site of a result comes from the URL, never from storage. The node compares the two to detect a
// provider mix-up.
import { linkFromUrl } from './account.ts'
import type { SiteResponse } from './schemas.ts'

const KEY = 'everdesk.sso'

export interface SsoFlow {
  flow: string
  /** The page that started the flow, without its password link. */
  returnTo: string
  /** The password link of the account that the provider's identity will be linked to. */
  link: string | null
  /** True if a signed-in agent is linking their own account. */
  isLinking: boolean
}

/** The provider's response, and the flow that this tab started. */
export interface SsoReturn {
  started: SsoFlow | null
  site: string
  code: string
  state: string
  error: string | null
}

export function goToProvider({ url, flow }: SiteResponse<'SsoStarted'>, isLinking = false): void {
  const link = linkFromUrl()
  const returnTo = location.pathname + location.search + (link ? '' : location.hash)
  sessionStorage.setItem(KEY, JSON.stringify({ flow, returnTo, link, isLinking } satisfies SsoFlow))
  location.assign(url)
}

/** Removes the response from the address bar and the flow from storage. Returns null if the URL has no response. */
export function takeSsoReturn(): SsoReturn | null {
  const query = new URLSearchParams(location.search)
  const site = query.get('sso_site')
  if (site === null) return null
  const started = takeFlow()
  // Restore the query string of the page that started the flow, because it can select a language and other nodes.
  history.replaceState(null, '', location.pathname + new URL(started?.returnTo ?? '?', location.href).search)
  return { started, site, code: query.get('code') ?? '', state: query.get('state') ?? '', error: query.get('error') }
}

function takeFlow(): SsoFlow | null {
  try {
    const stored = sessionStorage.getItem(KEY)
    sessionStorage.removeItem(KEY)
    return JSON.parse(stored ?? 'null')
  } catch {
    return null
  }
}
