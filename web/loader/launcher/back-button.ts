// While the panel covers the screen, it has its own history entry, so that Back closes it and stays on the page.

const hasEntry = () => history.state?.everdesk === true

/** Returns a function to call with each state of the panel. */
export function closeOnBack(close: () => void, signal: AbortSignal) {
  let wasCovering = false
  addEventListener('popstate', () => wasCovering && !hasEntry() && close(), { signal })
  return (isCovering: boolean, isByVisitor: boolean) => {
    if (isCovering === wasCovering) return
    wasCovering = isCovering
    // Keep the existing state, because the page's router stores its own data there.
    if (isCovering && !hasEntry()) history.pushState({ ...history.state, everdesk: true }, '')
    // A page that closes the chat may be about to navigate, and going back would cancel that.
    else if (!isCovering && isByVisitor && hasEntry()) history.back()
  }
}
