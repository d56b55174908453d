export const unreadBadge = (count: number) => (count > 9 ? '9+' : count ? String(count) : '')

/** Returns a function that shows the number of unread messages before the tab's title, whatever the page sets it to. */
export function unreadTitle(): (count: number) => void {
  let prefix = ''
  return count => {
    const { title } = document
    // Browsers trim the title, so the prefix is compared without its space.
    const own = prefix && title.startsWith(prefix) ? title.slice(prefix.length + 1) : title
    prefix = count ? `(${unreadBadge(count)})` : ''
    const next = `${prefix} ${own}`.trim()
    if (next !== title) document.title = next
  }
}
