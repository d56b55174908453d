// An update keeps what it omits, so a form must name what the user has removed.

type Fields = Readonly<Record<string, unknown>>

export const isObject = (value: unknown): value is Fields =>
  typeof value === 'object' && value !== null && !Array.isArray(value)

/** The body that turns `stored` into `next`: it has null for each field that only `stored` has, at any depth. */
export function replacing(stored: unknown, next: object): Fields {
  const before = isObject(stored) ? stored : {}
  const given = Object.entries(next).filter(([, value]) => value !== undefined)
  return Object.fromEntries([
    ...Object.keys(before).map(name => [name, null]),
    ...given.map(([name, value]) => [name, isObject(value) ? replacing(before[name], value) : value]),
  ])
}
