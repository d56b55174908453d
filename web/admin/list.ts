// Chrome 94 and Safari 15.4 have no `with` or `toSpliced` on arrays.

/** Returns a copy with another item at `at`. An index one past the end appends the item. */
export const replaceAt = <T>(list: readonly T[], at: number, item: T): T[] => [
  ...list.slice(0, at),
  item,
  ...list.slice(at + 1),
]

export const insertAt = <T>(list: readonly T[], at: number, ...items: readonly T[]): T[] => [
  ...list.slice(0, at),
  ...items,
  ...list.slice(at),
]

export const removeAt = <T>(list: readonly T[], at: number): T[] => list.filter((_, each) => each !== at)
