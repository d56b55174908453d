// Settings that are stored on this device. If the browser blocks storage, they keep their defaults.

export function readPreference(key: string): string | null {
  try {
    return localStorage.getItem(key)
  } catch {
    return null
  }
}

export function writePreference(key: string, value: string): void {
  try {
    localStorage.setItem(key, value)
  } catch {}
}

/** A fact about a site that shapes the first rows. The next page load assumes it until the node has answered. */
type SiteFact = 'sla' | 'mailboxes' | 'app-chats'

export const recall = (site: string, fact: SiteFact) => readPreference(`everdesk.${fact}.${site}`) === 'true'

export function remember(site: string, fact: SiteFact, isTrue: boolean): void {
  if (recall(site, fact) !== isTrue) writePreference(`everdesk.${fact}.${site}`, String(isTrue))
}
