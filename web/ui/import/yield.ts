const SLICE_MS = 30

/** Returns a function to await in long loops. It lets the page handle input whenever a time slice is used up. */
export function yieldEvery(): () => Promise<void> | undefined {
  let started = performance.now()
  return () => {
    // Timers of hidden pages are throttled, and there is no input to handle.
    if (performance.now() - started < SLICE_MS || globalThis.document?.hidden) return undefined
    return new Promise(resolve => setTimeout(resolve)).then(() => {
      started = performance.now()
    })
  }
}
