// Finds the composer's suggestions: canned replies after `/`, macros after `\`, and teammates after `@` in notes.

import type { CannedView, MacroView, Person } from '../../api/types.ts'
import { matchesQuery, splitAtMatch } from '../../ui/find-text.ts'
import type { Mode } from '../desk/drafts.ts'

export interface SuggestionQuery {
  kind: 'canned' | 'macro' | 'colleague'
  query: string
  from: number
  to: number
  /** The slash directly follows a Chinese character, where it can also mean "or". Only shortcuts are searched then. */
  isInSentence?: true
}

/** Chinese input methods produce full-width characters, and `、` for the `/` key. After a word, `、` is a comma. */
const TRIGGERS = [
  ['canned', /(?:(?:^|[\s，。！？；：…～])[/／、]|(?<han>\p{sc=Han})[/／])(?<query>[^\s/／、，。！？]{0,64})$/u],
  ['macro', /^[\\＼](?<query>(?!\s)[^\n\\]{0,128})$/],
  ['colleague', /(?:^|[^\w.+/-])[@＠](?<query>[^\s@＠]{0,64})$/],
] as const

/** Returns the suggestion query that is being typed before the caret, or null if there is none. */
export function queryAtCaret(text: string, caret: number, mode: Mode): SuggestionQuery | null {
  const before = text.slice(0, caret)
  for (const [kind, pattern] of TRIGGERS) {
    if (kind === 'colleague' && mode === 'reply') continue
    const { query, han } = pattern.exec(before)?.groups ?? {}
    if (query !== undefined)
      return { kind, query, from: caret - query.length - 1, to: caret, ...(han && { isInSentence: true }) }
  }
  return null
}

export interface Suggestion {
  key: string
  /** The shortcut or name that the agent types to find it. */
  name: string
  text: string
  canned?: CannedView
  macro?: MacroView
  person?: Person
}

const CHOICES_MAX = 8
let matchesPinyin = (_text: string, _query: string) => false

/** Enables pinyin search, whose syllable table is not part of the first download. */
export async function loadPinyin(): Promise<void> {
  matchesPinyin = (await import('./pinyin.ts')).matchesPinyin
}

/** Shorter pinyin matches almost every Chinese text. */
const PINYIN_IN_TEXT_MIN = 4
const NO_MATCH = 5

/** Returns the matches, best first: names that start with the query, then names and texts that contain it. */
export function findSuggestions(
  { kind, query, isInSentence }: SuggestionQuery,
  sources: { canned: readonly CannedView[]; macros: readonly MacroView[]; people: readonly Person[] },
): Suggestion[] {
  const all: Suggestion[] =
    kind === 'canned'
      ? sources.canned.map(canned => ({
          key: `${canned.shortcut} ${canned.team} ${canned.mine}`,
          name: canned.shortcut,
          text: canned.text,
          canned,
        }))
      : kind === 'macro'
        ? sources.macros.map(macro => ({ key: macro.name, name: macro.name, text: macroText(macro), macro }))
        : sources.people
            .filter(({ suspended }) => !suspended)
            .map(person => ({ key: person.agent, name: person.name, text: person.login ?? '', person }))
  const rank = ({ name, text }: Suggestion) => {
    if (matchesQuery(name, query)) return splitAtMatch(name, query)?.[0] ? 1 : 0
    if (matchesPinyin(name, query)) return 2
    if (isInSentence) return NO_MATCH
    if (matchesQuery(text, query)) return 3
    return query.length >= PINYIN_IN_TEXT_MIN && matchesPinyin(text.slice(0, 200), query) ? 4 : NO_MATCH
  }
  return all
    .map(choice => ({ choice, rank: rank(choice) }))
    .filter(({ rank }) => rank < NO_MATCH)
    .sort((a, b) => a.rank - b.rank || (a.choice.name < b.choice.name ? -1 : 1))
    .slice(0, CHOICES_MAX)
    .map(({ choice }) => choice)
}

const macroText = ({ actions }: MacroView) =>
  actions
    .flatMap(action => Object.entries(action))
    .map(([step, value]) => (typeof value === 'string' ? `${step}: ${value}` : step))
    .join(' · ')
