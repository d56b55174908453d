/** Makes something when it is first asked for, and keeps it. Formats of `Intl` take 10 ms and more to make. */
export function createCache<Thing>(make: () => Thing): () => Thing {
  let made: { thing: Thing } | undefined
  return () => {
    made ??= { thing: make() }
    return made.thing
  }
}
