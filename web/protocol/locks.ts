// Web Locks, by which pages of one browser know of each other. Browsers without them (and pages over plain HTTP) go on as
// if they were alone.

const manager = () => globalThis.navigator?.locks

/** Holds the name for as long as this page lives. False: another page does. */
export function holdLock(name: string): Promise<boolean> {
  return new Promise(resolve => {
    const held = manager()?.request(`everdesk.${name}`, { ifAvailable: true }, lock => {
      resolve(lock !== null)
      return lock ? new Promise(() => {}) : undefined
    })
    if (held) held.catch(() => resolve(true))
    else resolve(true)
  })
}

/** Runs the action when no other page runs one of this name. */
export async function withLock<T>(name: string, action: () => Promise<T>): Promise<T> {
  let isBegun = false
  const run = () => {
    isBegun = true
    return action()
  }
  try {
    return await (manager()?.request(`everdesk.${name}`, run) ?? run())
  } catch (error) {
    // Where storage is blocked, locks are refused, too.
    if (isBegun) throw error
    return action()
  }
}
