// Separate from locks.ts, because the widget's first screen does not need it.

/** Runs the action when no other page runs one of this name. */
export async function withLock<T>(name: string, action: () => Promise<T>): Promise<T> {
  let isBegun = false
  const run = () => {
    isBegun = true
    return action()
  }
  try {
    return await (globalThis.navigator?.locks?.request(`everdesk.${name}`, run) ?? run())
  } catch (error) {
    // Where storage is blocked, locks are refused, too.
    if (isBegun) throw error
    return action()
  }
}
