// Array helpers that are missing in the oldest supported browsers.

export const last = <T>(list: readonly T[]): T | undefined => list[list.length - 1]

export function findLast<T>(list: readonly T[], test: (item: T) => boolean): T | undefined {
  for (let at = list.length - 1; at >= 0; at--) {
    const item = list[at] as T
    if (test(item)) return item
  }
  return undefined
}
