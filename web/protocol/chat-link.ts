// The chat link: the panel as a page of its own, `/widget/?site=NAME`, for phones and the web views of apps.
// Invariant: a page serves only the token that it was loaded with. A different token loads a new page.
import type { Chat } from './chat.ts'
import type { StartOptions } from './host.ts'
import { endLogin, hasLogin, openLogin } from './link-login.ts'

const tokenInUrl = () => new URLSearchParams(location.hash.slice(1)).get('token')
/** Whether this history entry was opened before, so that it was reached by Back, Forward or a reload. */
const isRevisit = () => history.state?.token === tokenInUrl()
const markVisited = (token: string) => history.replaceState({ token }, '')

export function openChatLink() {
  const link = readLink()
  return { ...link, options: { ...link.options, ...selectUser(tokenInUrl()) } }
}

/** Anyone can craft a link, so it cannot set facts such as the visitor's email address. */
export function readLink() {
  const { origin, pathname, search } = location
  const query = new URLSearchParams(search)
  const options: StartOptions = {
    locale: query.get('locale') ?? query.get('lang') ?? undefined,
    theme: (['light', 'dark'] as const).find(theme => theme === query.get('theme')),
    team: query.get('team') ?? undefined,
    fingerprint: query.get('fingerprint') ?? undefined,
    proactive: false,
  }
  const page = { url: origin + pathname + search, title: '', referrer: document.referrer }
  return { options, page, text: query.get('text') }
}

/** A link with a token never uses the device's store, so that it cannot take over this device's conversations. */
function selectUser(token: string | null): StartOptions {
  const expired = { storage: 'memory', linkToken: '' } as const
  if (!token) {
    endLogin()
    return token === null ? {} : expired
  }
  // A node accepts a used token for another minute, so the page itself must refuse Back to an earlier user's link.
  if (isRevisit() && !hasLogin(token)) return expired
  markVisited(token)
  return { storage: 'memory', linkToken: token, store: openLogin(token) }
}

/** Browsers keep the page when only the fragment changes, and can restore it from a cache on Back and Forward. */
export function reloadOnUserChange(chat: Chat): void {
  const token = tokenInUrl()
  const close = () => {
    chat.stop()
    document.body.style.display = 'none'
  }
  addEventListener('hashchange', () => {
    if (tokenInUrl() === token) return
    close()
    // The login ends now, because the reload may fail.
    if (!isRevisit()) endLogin()
    location.reload()
  })
  if (!token) return
  // Opening the same link again can clear the entry's state.
  addEventListener('popstate', () => tokenInUrl() === token && markVisited(token))
  addEventListener('pagehide', close)
  addEventListener('pageshow', ({ persisted }) => persisted && location.reload())
}
