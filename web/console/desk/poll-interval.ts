const HIDDEN_FACTOR = 12

/** A hidden page polls less often. */
export const pollInterval = (every_ms: number) =>
  typeof document !== 'undefined' && document.hidden ? every_ms * HIDDEN_FACTOR : every_ms
