// A bot's settings, and how they convert to and from the editor's fields.
import { type Clause, clauseOf, conditionOf } from '../../ui/conditions/rows.ts'
import type { AdminTranslator } from '../words.ts'
import type { Bot, BotSettings } from './types.ts'

const NAME_LENGTH_MAX = 60

export const DEFAULT_SETTINGS: BotSettings = {
  on: true,
  display_name: '',
  when: [],
  hours: 'always',
  priority: 0,
  threshold: 0.3,
  steps: { entities: true, sentiment: true, knowledge: true, suggestions: true },
  patterns: [],
  plugins: [],
  team: null,
  answer_s: 30,
  idle_s: 900,
  cooldown_s: null,
  llm: null,
  instructions: '',
  allow_unsourced: false,
  llm_decides: false,
  source_links: true,
  webhook: false,
  feedback: true,
  menu: [],
  texts: [],
  phrases: [],
}

export const LINE_CLASSES = ['person', 'opener', 'yes', 'no', 'thanks', 'goodbye'] as const
export const MESSAGE_TEXTS = [
  'greeting',
  'acknowledgment',
  'thanks',
  'goodbye',
  'suggestions',
  'which',
  'rephrase',
  'apology',
  'handoff',
  'no_answer',
  'closed',
  'closed_handoff',
  'sign_in',
  'invalid',
  'confirmation',
  'not_found',
  'unchanged',
  'waiting',
  'no_value',
  'unconfirmed',
  'source',
  'pages',
] as const
export const BUTTON_TEXTS = [
  'person',
  'helped',
  'not_helped',
  'leave_message',
  'keep_asking',
  'confirm',
  'cancel',
] as const

/** Sets one text in one language. An empty text restores the built-in one. */
export const withText = (texts: BotSettings['texts'], changed: BotSettings['texts'][number]) => [
  ...texts.filter(({ language, name }) => language !== changed.language || name !== changed.name),
  ...(changed.text ? [changed] : []),
]

export const botPath = (name: string) => `bots/${encodeURIComponent(name)}`

export const titleOf = (bot: Bot) => bot.display_name || bot.name

export const settingsOf = ({ name, id, model, ...settings }: Bot): BotSettings => settings

/** The API ignores case in the names of bots and connectors, so "Shop" would overwrite "shop". */
export const isTaken = (name: string, taken: readonly string[]) =>
  taken.some(each => each.toLowerCase() === name.toLowerCase())

/** Derives an unused API name from a display name, so that the admin does not have to choose one. */
export function suggestName(displayName: string, taken: readonly string[]): string {
  const words = displayName
    .normalize('NFKD')
    .replace(/\p{M}/gu, '')
    .toLowerCase()
    .match(/[a-z0-9]+/g)
  const base = words?.join('-').slice(0, NAME_LENGTH_MAX) ?? 'bot'
  let name = base
  for (let number = 2; isTaken(name, taken); number++) name = `${base}-${number}`
  return name
}

/** Numbers are text while they are edited, so that a field can be empty or end in a decimal point. */
export const draftOf = ({ when, priority, threshold, answer_s, idle_s, cooldown_s, ...rest }: BotSettings) => ({
  ...rest,
  when: when.map(clauseOf) as readonly Clause[],
  priority: String(priority),
  threshold: String(percentOf(threshold)),
  answer_s: String(answer_s),
  idle_min: minutesOf(idle_s),
  cooldown_min: cooldown_s === null ? '' : minutesOf(cooldown_s),
})

export type BotDraft = ReturnType<typeof draftOf>

export const settingsFrom = ({ idle_min, cooldown_min, ...draft }: BotDraft): BotSettings => ({
  ...draft,
  display_name: draft.display_name.trim(),
  when: draft.when.map(conditionOf),
  priority: Number(draft.priority),
  threshold: Number(draft.threshold) / 100,
  patterns: draft.patterns.map(({ attribute, regex }) => ({ attribute: attribute.trim(), regex })),
  menu: draft.menu.map(name => name.trim()),
  texts: draft.texts.filter(({ text }) => text.trim()),
  answer_s: Number(draft.answer_s),
  idle_s: secondsOf(idle_min),
  cooldown_s: cooldown_min === '' ? null : secondsOf(cooldown_min),
})

/** The properties of a group of fields in the bot editor. */
export interface DraftProps {
  draft: BotDraft
  change: (part: Partial<BotDraft>) => void
}

/** Pages show confidence as a percentage. Rounding removes the noise of 32-bit floats, such as 0.30000001192. */
export const percentOf = (confidence: number) => Math.round(Math.min(Math.max(confidence, 0), 1) * 1000) / 10

export const formatConfidence = (confidence: number, t: AdminTranslator) =>
  new Intl.NumberFormat(t.locale, { style: 'percent' }).format(percentOf(confidence) / 100)

const minutesOf = (seconds: number) => String(Math.round((seconds / 60) * 100) / 100)
const secondsOf = (minutes: string) => Math.round(Number(minutes) * 60)

/** Adds `https://` to an address that was typed without a scheme. */
export function withScheme(typed: string): string {
  const url = typed.trim()
  return !url || /^[a-z][a-z\d+.-]*:\//i.test(url) ? url : `https://${url.replace(/^\/\//, '')}`
}
