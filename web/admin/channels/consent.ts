// The window in which an admin signs in at a mail provider. The provider returns it to the admin page, which passes the
// result on. Providers cut the link to `window.opener`, so a channel named after the random state is used.

export const STATE_PREFIX = 'mailbox.'

/** In the returning window, passes the provider's response to the form and closes the window. */
export function forwardConsent(): void {
  const state = new URLSearchParams(location.search).get('state')
  if (!state?.startsWith(STATE_PREFIX)) return
  new BroadcastChannel(state).postMessage(location.search)
  history.replaceState(null, '', location.pathname)
  close()
}
