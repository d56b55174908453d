// Separate from locks.ts, because the widget's first screen does not need it.

/** Runs the action while holding a lock that all tabs share. */
export async function withLock<T>(name: string, action: () => Promise<T>): Promise<T> {
  let hasStarted = false
  const run = () => {
    hasStarted = true
    return action()
  }
  try {
    return await (globalThis.navigator?.locks?.request(`everdesk.${name}`, run) ?? run())
  } catch (error) {
    // Browsers that block storage also refuse locks.
    if (hasStarted) throw error
    return action()
  }
}
