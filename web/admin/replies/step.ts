// Converts the actions of macros and automation rules between the API and the form.
import type { SiteSchema } from '../../api/schemas.ts'

export const MACRO_KINDS = ['say', 'note', 'label', 'unlabel', 'snooze', 'transfer', 'close'] as const
export const KINDS = [...MACRO_KINDS, 'priority', 'waiting', 'spam'] as const
export const PRIORITIES = ['normal', 'high', 'urgent'] as const
export type Kind = (typeof KINDS)[number]
export type Action = Readonly<Partial<Record<Kind, unknown>>>

export interface Step {
  kind: Kind
  /** The number of hours for `snooze`, and the ID of a team or an agent for `transfer`. */
  text: string
}

const HOUR = 3600
const FINAL_KINDS: readonly Kind[] = ['snooze', 'waiting', 'spam', 'transfer', 'close']

export const isAgent = (id: string) => id.startsWith('a')
export const isFlag = (kind: Kind) => kind === 'waiting' || kind === 'spam'
/** The server refuses a step after one of these. */
export const isFinal = (kind: Kind) => FINAL_KINDS.includes(kind)
const kindOf = (action: Action) => KINDS.find(kind => kind in action) ?? 'say'

export function stepOf(action: Action): Step {
  const kind = kindOf(action)
  const value = action[kind]
  if (kind === 'snooze') return { kind, text: String(Number(value) / HOUR) }
  if (kind === 'transfer') {
    const { agent, team } = value as SiteSchema<'To'>
    return { kind, text: agent ?? team ?? '' }
  }
  return { kind, text: isFlag(kind) ? '' : String(value) }
}

export function actionOf({ kind, text }: Step): Action {
  if (kind === 'snooze') return { snooze: Math.round(Number(text) * HOUR) }
  if (kind === 'transfer' && isAgent(text)) return { transfer: { agent: text } }
  if (kind === 'transfer') return { transfer: text ? { team: text } : {} }
  return { [kind]: isFlag(kind) || text }
}
