/** Creates a value on first use and caches it. Creating an `Intl` formatter takes 10 ms or more. */
export function createCache<T>(create: () => T): () => T {
  let cached: { value: T } | undefined
  return () => {
    cached ??= { value: create() }
    return cached.value
  }
}
