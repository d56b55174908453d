// Chrome 94 and Safari 15.4 have no `with` or `toSpliced` on arrays.

/** Returns a copy with the item at `index` replaced. An index one past the end appends the item. */
export const replaceAt = <T>(list: readonly T[], index: number, item: T): T[] => [
  ...list.slice(0, index),
  item,
  ...list.slice(index + 1),
]

export const insertAt = <T>(list: readonly T[], index: number, ...items: readonly T[]): T[] => [
  ...list.slice(0, index),
  ...items,
  ...list.slice(index),
]

export const removeAt = <T>(list: readonly T[], index: number): T[] => list.filter((_, each) => each !== index)
