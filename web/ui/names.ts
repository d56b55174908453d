// How people are called on the screen.

import type { Person } from '../api/types.ts'
import type { ConsoleTranslator } from './console-words.ts'
import { sanitizeName, truncate } from './text.ts'

const NAME_CHARS_MAX = 80

/** What the visitor calls themselves, or the beginning of the session's id. */
export function visitorName(
  line: { session: string; name: string | null } | undefined,
  session: string,
  say: ConsoleTranslator,
) {
  const name = truncate(sanitizeName(line?.name ?? ''), NAME_CHARS_MAX)
  return name || say('con.visitor', { id: session.slice(0, 4).toUpperCase() })
}

/** As one speaks of somebody: a Latin name's first part, a Chinese name as it is. */
export const shortName = (name: string) => (/\p{Script=Han}/u.test(name) ? name : (name.split(/\s+/)[0] ?? name))

export const personName = (people: readonly Person[], agent: string | null) =>
  truncate(sanitizeName(people.find(each => each.agent === agent)?.name ?? agent ?? ''), NAME_CHARS_MAX)
