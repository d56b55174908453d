/**
 * Returns `next` with its unchanged parts replaced by those of `previous`, so that views rerender only what changed.
 * Array items with a `key` are matched by key, not by position.
 */
export function reuseUnchanged<T>(previous: unknown, next: T): T {
  if (previous === next || !next || typeof next !== 'object' || !previous || typeof previous !== 'object') return next
  const before = previous as Record<string, unknown>
  const after = next as Record<string, unknown>
  const keyed = Array.isArray(previous) && new Map(previous.map(part => [part?.key, part]))
  const names = Object.keys(after)
  let isSame = names.length === Object.keys(before).length
  for (const name of names) {
    const part = after[name] as { key?: unknown } | undefined
    after[name] = reuseUnchanged((keyed && part?.key && keyed.get(part.key)) || before[name], part)
    isSame &&= after[name] === before[name]
  }
  return isSame ? (previous as T) : next
}
