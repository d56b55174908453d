// What the composer offers while somebody writes: canned replies behind `/`, macros behind `\`, colleagues behind `@` in notes.

import type { CannedView, MacroView, Person } from '../../api/types.ts'
import { matchesQuery, splitAtMatch } from '../../ui/find-text.ts'
import type { Mode } from '../desk/drafts.ts'

export type SuggestionQuery = { kind: 'canned' | 'macro' | 'colleague'; query: string; from: number; to: number }

const BEGINNINGS = [
  ['canned', /(?:^|\s)\/([^\s/]{0,64})$/],
  ['macro', /^\\([^\s\\]{0,64})$/],
  ['colleague', /(?:^|\s)@([^\s@]{0,64})$/],
] as const

/** What stands before the caret, if it asks for something. */
export function queryAtCaret(text: string, caret: number, mode: Mode): SuggestionQuery | null {
  const before = text.slice(0, caret)
  for (const [kind, pattern] of BEGINNINGS) {
    if (kind === 'colleague' && mode === 'reply') continue
    const found = pattern.exec(before)
    if (found) return { kind, query: found[1] ?? '', from: caret - (found[1] ?? '').length - 1, to: caret }
  }
  return null
}

export interface Suggestion {
  key: string
  /** What is typed for it. */
  name: string
  text: string
  canned?: CannedView
  macro?: MacroView
  person?: Person
}

const CHOICES_MAX = 8

/** Those that fit, the best first: names that begin with it, then names and texts that hold it. */
export function findSuggestions(
  { kind, query }: SuggestionQuery,
  has: { canned: readonly CannedView[]; macros: readonly MacroView[]; people: readonly Person[] },
): Suggestion[] {
  const all: Suggestion[] =
    kind === 'canned'
      ? has.canned.map(canned => ({
          key: `${canned.shortcut} ${canned.team} ${canned.mine}`,
          name: canned.shortcut,
          text: canned.text,
          canned,
        }))
      : kind === 'macro'
        ? has.macros.map(macro => ({ key: macro.name, name: macro.name, text: stepsOf(macro), macro }))
        : has.people
            .filter(({ suspended }) => !suspended)
            .map(person => ({ key: person.agent, name: person.name, text: '', person }))
  const rank = ({ name, text }: Suggestion) => {
    if (!matchesQuery(name, query)) return matchesQuery(text, query) ? 2 : 3
    return splitAtMatch(name, query)?.[0] ? 1 : 0
  }
  return all
    .map(choice => ({ choice, rank: rank(choice) }))
    .filter(({ rank }) => rank < 3)
    .sort((a, b) => a.rank - b.rank || (a.choice.name < b.choice.name ? -1 : 1))
    .slice(0, CHOICES_MAX)
    .map(({ choice }) => choice)
}

const stepsOf = ({ actions }: MacroView) =>
  actions
    .flatMap(action => Object.entries(action))
    .map(([what, how]) => (typeof how === 'string' ? `${what}: ${how}` : what))
    .join(' · ')

/** The colleagues whose names stand behind an `@`. The longest are looked for first: `@Fernando` is not `@Fern`. */
export function mentionsIn(text: string, people: readonly Person[]): string[] {
  let rest = text
  const found = [...people].sort(byLength).filter(({ name }) => {
    const isThere = rest.includes(`@${name}`)
    rest = rest.replaceAll(`@${name}`, ' ')
    return isThere
  })
  return found.map(({ agent }) => agent)
}

export const byLength = (a: Person, b: Person) => b.name.length - a.name.length
