// What the composer offers while somebody writes: canned replies behind `/`, macros behind `\`, colleagues behind `@` in notes.

import type { CannedView, MacroView, Person } from '../../api/types.ts'
import { matchesQuery, splitAtMatch } from '../../ui/find-text.ts'
import type { Mode } from '../desk/drafts.ts'

export interface SuggestionQuery {
  kind: 'canned' | 'macro' | 'colleague'
  query: string
  from: number
  to: number
  /** The sign directly follows a Chinese character, where it can also mean "or". Only shortcuts are searched then. */
  isInSentence?: true
}

/** Chinese input methods produce full-width signs, and `、` for the `/` key. After a word, `、` is a comma. */
const BEGINNINGS = [
  ['canned', /(?:(?:^|[\s，。！？；：…～])[/／、]|(?<han>\p{sc=Han})[/／])(?<query>[^\s/／、，。！？]{0,64})$/u],
  ['macro', /^[\\＼](?<query>[^\s\\]{0,64})$/],
  ['colleague', /(?:^|[^\w.+/-])[@＠](?<query>[^\s@＠]{0,64})$/],
] as const

/** The search that the text before the caret starts, if any. */
export function queryAtCaret(text: string, caret: number, mode: Mode): SuggestionQuery | null {
  const before = text.slice(0, caret)
  for (const [kind, pattern] of BEGINNINGS) {
    if (kind === 'colleague' && mode === 'reply') continue
    const { query, han } = pattern.exec(before)?.groups ?? {}
    if (query !== undefined)
      return { kind, query, from: caret - query.length - 1, to: caret, ...(han && { isInSentence: true }) }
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
let matchesPinyin = (_text: string, _query: string) => false

/** Enables pinyin search, whose syllable table is not part of the first download. */
export async function loadPinyin(): Promise<void> {
  matchesPinyin = (await import('./pinyin.ts')).matchesPinyin
}

/** Shorter pinyin matches almost every Chinese text. */
const PINYIN_IN_TEXT_MIN = 4
const NO_MATCH = 5

/** Those that fit, the best first: names that begin with it, then names and texts that hold it. */
export function findSuggestions(
  { kind, query, isInSentence }: SuggestionQuery,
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
        ? has.macros.map(macro => ({ key: macro.name, name: macro.name, text: macroText(macro), macro }))
        : has.people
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
    .map(([what, how]) => (typeof how === 'string' ? `${what}: ${how}` : what))
    .join(' · ')
