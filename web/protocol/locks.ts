// Web Locks coordinate the tabs of one browser. Without them, as on plain HTTP pages, each tab acts as if it were
// alone.

/** Holds the lock until this page closes. Resolves to false if another page holds it. */
export function holdLock(name: string): Promise<boolean> {
  return new Promise(resolve => {
    const request = globalThis.navigator?.locks?.request(`everdesk.${name}`, { ifAvailable: true }, lock => {
      resolve(lock !== null)
      return lock ? new Promise(() => {}) : undefined
    })
    if (request) request.catch(() => resolve(true))
    else resolve(true)
  })
}
