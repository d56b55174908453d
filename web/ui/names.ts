// Display names of visitors and agents.

import type { Person } from '../api/types.ts'
import type { ConsoleTranslator } from './console-words.ts'
import { sanitizeName, truncate } from './text.ts'

const NAME_CHARS_MAX = 80

/** Returns the visitor's name or email address, or else a label with the start of the session ID. */
export function visitorName(
  line: { session: string; name: string | null; email?: string | null } | undefined,
  session: string,
  t: ConsoleTranslator,
) {
  const name = truncate(sanitizeName(line?.name ?? line?.email ?? ''), NAME_CHARS_MAX)
  return name || t('inbox.visitor', { id: session.slice(0, 4).toUpperCase() })
}

/** Returns the first word of a Latin name, or a Chinese name in full. */
export const shortName = (name: string) => (/\p{Script=Han}/u.test(name) ? name : (name.split(/\s+/)[0] ?? name))

export const personName = (people: readonly Person[], agent: string | null) =>
  truncate(sanitizeName(people.find(each => each.agent === agent)?.name ?? agent ?? ''), NAME_CHARS_MAX)
