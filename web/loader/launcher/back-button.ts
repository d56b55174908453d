// Once the panel covers the screen, it has its own history entry, so that Back closes it and stays on the page.
// Going back cancels a navigation in progress, so only a visitor who closes the panel removes the entry.

const hasEntry = () => history.state?.everdesk === true

/** Returns a function to call with each state of the panel. */
export function closeOnBack(close: () => void, signal: AbortSignal) {
  let didNeedEntry = false
  addEventListener('popstate', () => didNeedEntry && !hasEntry() && close(), { signal })
  return (isOpen: boolean, isSmall: boolean, isByVisitor: boolean) => {
    const needsEntry = isOpen && (isSmall || didNeedEntry)
    if (needsEntry === didNeedEntry) return
    didNeedEntry = needsEntry
    // Keep the existing state, because the page's router stores its own data there.
    if (needsEntry && !hasEntry()) history.pushState({ ...history.state, everdesk: true }, '')
    else if (!needsEntry && isByVisitor && hasEntry()) history.back()
  }
}
