// Uses the browser's network and visibility state to decide how often to ping, and when to check the connection early.

const CHECK_INTERVAL_MS = 5000
/** Timers may be late by this much on a busy machine. */
const JUMP_MS_MIN = 5000
const HEARTBEAT_MS_MAX = 30_000

/** Part of the Network Information API, which not every browser supports. */
interface NetworkInformation extends EventTarget {
  type?: string
  saveData?: boolean
}

const networkInfo = () => (globalThis.navigator as { connection?: NetworkInformation } | undefined)?.connection

export const isOffline = (): boolean => globalThis.navigator?.onLine === false

/**
 * Returns the longest ping interval, given the node's `requested_ms`. Hidden pages and metered networks ping less
 * often, because each ping wakes a phone's radio. A hidden page is not urgent, and the node sends its own pings.
 */
export function heartbeatMsMax(requested_ms: number): number {
  const isHidden = typeof document !== 'undefined' && document.hidden
  const isMetered = networkInfo()?.saveData || networkInfo()?.type === 'cellular'
  return isHidden || isMetered ? HEARTBEAT_MS_MAX : requested_ms
}

/** Calls `listener` when connections may have died silently: the network changed, or the device slept. */
export function onNetworkChange(listener: (slept_ms: number) => void): () => void {
  if (typeof document === 'undefined') return () => {}
  let checkedAt = Date.now()
  const checkClock = () => {
    const slept_ms = Date.now() - checkedAt - CHECK_INTERVAL_MS
    checkedAt = Date.now()
    // Browsers throttle timers in hidden pages, which looks like sleep.
    if (slept_ms > JUMP_MS_MIN && !document.hidden) listener(slept_ms)
  }
  const onVisible = () => {
    checkedAt = Date.now()
  }
  const onChange = () => listener(0)
  const timer = setInterval(checkClock, CHECK_INTERVAL_MS)
  document.addEventListener('visibilitychange', onVisible)
  addEventListener('offline', onChange)
  networkInfo()?.addEventListener('change', onChange)
  return () => {
    clearInterval(timer)
    document.removeEventListener('visibilitychange', onVisible)
    removeEventListener('offline', onChange)
    networkInfo()?.removeEventListener('change', onChange)
  }
}
