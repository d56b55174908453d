// Passes the links that a user taps to the app. WKWebView ignores a link to a new window, and Android's web view
// replaces the chat with it. Source for WKWebView: kickstarter/ios-oss#1570.
import type { Emit } from './bridge.ts'

/** Other URLs, such as `blob:`, mean nothing outside the page. */
const EXTERNAL_URL = /^(https?|mailto|tel):/

/** A link with a popup is an image, which the page shows itself. */
const LINK = 'a[target="_blank"]:not([aria-haspopup])'

/** Handles a click in the capture phase, because dialogs keep their clicks from bubbling up. */
export function relayLink(event: Event, emit: Emit): void {
  const url = (event.target as Element).closest?.<HTMLAnchorElement>(LINK)?.href ?? ''
  if (!EXTERNAL_URL.test(url)) return
  event.preventDefault()
  emit('link', { url })
}
