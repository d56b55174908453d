// The chat link: the panel as a page of its own, `/widget/?site=NAME`, for phones and the web views of apps.
import type { BootOptions } from '../npm/index.d.ts'

/** Anyone can craft a link, so it cannot set facts such as the visitor's email address. */
export function readChatLink({ origin, pathname, search, hash }: Location) {
  const query = new URLSearchParams(search)
  const token = new URLSearchParams(hash.slice(1)).get('token')
  const options: Omit<BootOptions, 'site'> = {
    locale: query.get('locale') ?? query.get('lang') ?? undefined,
    theme: (['light', 'dark'] as const).find(theme => theme === query.get('theme')),
    team: query.get('team') ?? undefined,
    fingerprint: query.get('fingerprint') ?? undefined,
    proactive: false,
    // Use memory storage, so that a link with someone else's token cannot take over this device's conversations.
    ...(token && { identity: { token }, storage: 'memory' }),
  }
  const page = { url: origin + pathname + search, title: '', referrer: document.referrer }
  return { options, page, text: query.get('text') }
}
