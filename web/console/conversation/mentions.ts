// Finds the teammates that a note mentions by name, first name or username, in any case.
import type { Person } from '../../api/types.ts'

export interface Mention {
  from: number
  to: number
  /** Null if no teammate, or more than one, has this name. */
  person: Person | null
}

/** An at sign that is not part of an email address or a URL. */
const SIGN = /(^|[^\w.+/-])[@＠](?=[\p{L}\p{N}_])/gu
const WORD = /^[\p{L}\p{M}\p{N}_]+/u
const NAME_CHARS_MAX = 130
/** These scripts have no spaces, so a name can end anywhere. Korean attaches particles to names. */
const UNSPACED = /[\p{sc=Han}\p{sc=Hiragana}\p{sc=Katakana}\p{sc=Hangul}\p{sc=Thai}]/u

export function findMentions(text: string, people: readonly Person[]): Mention[] {
  if (!/[@＠]/.test(text)) return []
  const handles = handlesOf(people)
  // Longest first: `@Sam Hill` is not `@Sam`.
  const lengths = [...new Set(Array.from(handles.keys(), ({ length }) => length))].sort((a, b) => b - a)
  const mentions: Mention[] = []
  for (const { 1: before = '', index } of text.matchAll(SIGN)) {
    const from = index + before.length
    if (from < (mentions.at(-1)?.to ?? 0)) continue
    const rest = text.slice(from + 1, from + 1 + NAME_CHARS_MAX)
    const personAt = (length: number) => handles.get(rest.slice(0, length).toLowerCase()) ?? null
    const length = lengths.find(each => each <= rest.length && personAt(each) && isWordEnd(rest, each))
    const to = from + 1 + (length ?? WORD.exec(rest)?.[0].length ?? 0)
    mentions.push({ from, to, person: length ? personAt(length) : null })
  }
  return mentions
}

/** The IDs of the mentioned teammates, each once. */
export const mentionsIn = (text: string, people: readonly Person[]): string[] => [
  ...new Set(findMentions(text, people).flatMap(({ person }) => person?.agent ?? [])),
]

const isWordEnd = (text: string, at: number) => !WORD.test(text.charAt(at)) || UNSPACED.test(text.slice(at - 1, at + 1))

/** A name wins over a username, which wins over a first name. A first name that several people share matches nobody. */
function handlesOf(people: readonly Person[]): Map<string, Person | null> {
  const active = people.filter(({ suspended }) => !suspended)
  const handles = new Map<string, Person | null>()
  for (const person of active) {
    const firstName = person.name.toLowerCase().split(' ')[0] ?? ''
    handles.set(firstName, handles.has(firstName) ? null : person)
  }
  for (const person of active) if (person.login) handles.set(person.login.toLowerCase(), person)
  for (const person of active) handles.set(person.name.toLowerCase(), person)
  handles.delete('')
  return handles
}

/** The teammates that only the edited text mentions: each ID, with the mention as it was typed. */
export function addedMentions(before: string, after: string, people: readonly Person[]): Map<string, string> {
  const known = mentionsIn(before, people)
  return new Map(
    findMentions(after, people).flatMap(({ from, to, person }) =>
      person && !known.includes(person.agent) ? [[person.agent, after.slice(from, to)] as const] : [],
    ),
  )
}
