const HIDDEN_FACTOR = 12

/** Nobody looks at a hidden page: it asks less often. */
export const pollInterval = (every_ms: number) =>
  typeof document !== 'undefined' && document.hidden ? every_ms * HIDDEN_FACTOR : every_ms
