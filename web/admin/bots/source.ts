// Compares the pages that knowledge sources read.

interface Scope {
  url: string
  prefixes: readonly string[]
}

const addressOf = ({ url }: Scope) => url.toLowerCase().replace(/^https?:\/\/(www\.)?|\/*(#.*)?$/g, '')
const pathsOf = ({ prefixes }: Scope) => (prefixes.length > 0 ? prefixes.map(each => each.replace(/^\/+/, '')) : [''])

/** Whether two sources start at the same address and may read the same pages. */
export const overlaps = (one: Scope, other: Scope) =>
  addressOf(one) === addressOf(other) &&
  pathsOf(one).some(a => pathsOf(other).some(b => a.startsWith(b) || b.startsWith(a)))
