const HIDDEN_FACTOR = 12

/** A hidden page polls less often. */
export const pollInterval = (every_ms: number) =>
  typeof document !== 'undefined' && document.hidden ? every_ms * HIDDEN_FACTOR : every_ms

/** The maximum age of a cached response that a poll accepts. */
export const MAX_AGE_MS = 1000
/** Nodes repeat unchanged counts and desks within 40 seconds. After this time without a push, they are polled again. */
export const PUSH_TIMEOUT_MS = 45_000
const AGENTS_AT_FULL_RATE = 200

/**
 * The interval of a reload whose cost grows with the site. On a large site it is longer, so that the number of reloads
 * by all agents together stays the same.
 */
export const reloadInterval = (every_ms: number, agentCount: number) =>
  every_ms * Math.max(1, agentCount / AGENTS_AT_FULL_RATE)
