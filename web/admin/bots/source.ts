// The settings that decide which pages a knowledge source reads.

interface Scope {
  url: string
  prefixes: readonly string[]
  discover?: boolean
}

const addressOf = ({ url }: Scope) => url.toLowerCase().replace(/^https?:\/\/(www\.)?|\/*(#.*)?$/g, '')
const pathsOf = ({ prefixes }: Scope) => (prefixes.length > 0 ? prefixes.map(each => each.replace(/^\/+/, '')) : [''])

const covers = (website: Scope, other: Scope) =>
  website.discover === true && addressOf(other).startsWith(`${addressOf(website)}/`)

/** Whether two sources may read the same pages, because they start at the same address or one discovers the other. */
export const overlaps = (one: Scope, other: Scope) =>
  (addressOf(one) === addressOf(other) || covers(one, other) || covers(other, one)) &&
  pathsOf(one).some(a => pathsOf(other).some(b => a.startsWith(b) || b.startsWith(a)))

/** The settings that the form has changed. The node keeps the others, or gives a new source its defaults. */
export const changedSettings = (settings: object, initial: object) =>
  Object.fromEntries(
    Object.entries(settings).filter(([name, value]) => value !== (initial as Record<string, unknown>)[name]),
  )
