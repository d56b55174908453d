// What the browser tells of the network and the machine: how often to look whether a connection lives, and when at once.

const LOOK_EVERY_MS = 5000
/** Timers may be late by this much on a busy machine. */
const JUMP_MS_MIN = 5000
const HEARTBEAT_MS_MAX = 30_000

/** Not every browser has it. Source: the Network Information API. */
interface NetworkInformation extends EventTarget {
  type?: string
  saveData?: boolean
}

const information = () => (globalThis.navigator as { connection?: NetworkInformation } | undefined)?.connection

export const isOffline = (): boolean => globalThis.navigator?.onLine === false

/**
 * The longest time between two pings, where the node asks for `wanted_ms`. Each one wakes a phone's radio, and nobody waits
 * at a hidden page: the node pings that by itself.
 */
export function heartbeatMsMax(wanted_ms: number): number {
  const isHidden = typeof document !== 'undefined' && document.hidden
  const isCostly = information()?.saveData || information()?.type === 'cellular'
  return isHidden || isCostly ? HEARTBEAT_MS_MAX : wanted_ms
}

/** Calls `listener` when connections may have died without a word: the network changed, or the machine slept for so long. */
export function onNetworkChange(listener: (slept_ms: number) => void): () => void {
  if (typeof document === 'undefined') return () => {}
  let looked = Date.now()
  const look = () => {
    const slept_ms = Date.now() - looked - LOOK_EVERY_MS
    looked = Date.now()
    // The timers of hidden pages are slowed down, which looks the same.
    if (slept_ms > JUMP_MS_MIN && !document.hidden) listener(slept_ms)
  }
  const onVisible = () => {
    looked = Date.now()
  }
  const onChange = () => listener(0)
  const timer = setInterval(look, LOOK_EVERY_MS)
  document.addEventListener('visibilitychange', onVisible)
  addEventListener('offline', onChange)
  information()?.addEventListener('change', onChange)
  return () => {
    clearInterval(timer)
    document.removeEventListener('visibilitychange', onVisible)
    removeEventListener('offline', onChange)
    information()?.removeEventListener('change', onChange)
  }
}
