// Reports when the page wakes up. Timers cannot detect this, because they are throttled in hidden tabs and stop during
// sleep. These events fire immediately.

/** Calls `listener` when the network is back or the page is visible again. Returns a function that unsubscribes. */
export function onWake(listener: () => void): () => void {
  if (typeof document === 'undefined') return () => {}
  const onVisible = () => {
    if (document.visibilityState === 'visible') listener()
  }
  addEventListener('online', listener)
  addEventListener('pageshow', listener)
  document.addEventListener('visibilitychange', onVisible)
  return () => {
    removeEventListener('online', listener)
    removeEventListener('pageshow', listener)
    document.removeEventListener('visibilitychange', onVisible)
  }
}
