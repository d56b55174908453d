export const unreadBadge = (count: number) => (count > 9 ? '9+' : count ? String(count) : '')

/** Returns a function that prefixes the tab's title with the unread count, even if the page changes the title. */
export function unreadTitle(): (count: number) => void {
  let prefix = ''
  return count => {
    const { title } = document
    // Browsers trim the title, so the prefix is compared without its space.
    const pageTitle = prefix && title.startsWith(prefix) ? title.slice(prefix.length + 1) : title
    prefix = count ? `(${unreadBadge(count)})` : ''
    const next = `${prefix} ${pageTitle}`.trim()
    if (next !== title) document.title = next
  }
}
