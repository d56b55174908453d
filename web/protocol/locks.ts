// Web Locks, by which pages of one browser know of each other. Browsers without them (and pages over plain HTTP) go on as
// if they were alone.

/** Holds the name for as long as this page lives. False: another page does. */
export function holdLock(name: string): Promise<boolean> {
  return new Promise(resolve => {
    const held = globalThis.navigator?.locks?.request(`everdesk.${name}`, { ifAvailable: true }, lock => {
      resolve(lock !== null)
      return lock ? new Promise(() => {}) : undefined
    })
    if (held) held.catch(() => resolve(true))
    else resolve(true)
  })
}
