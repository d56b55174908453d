// A trigger as the API has it, and as the form writes it: every condition is a text there.
import type { Override, SiteResponse, SiteSchema } from '../../api/schemas.ts'

/** The schema does not say that the values of `campaign` and `attributes` are strings. */
export type TriggerConditions = Override<
  SiteSchema<'When'>,
  { campaign?: Readonly<Record<string, string>>; attributes?: Readonly<Record<string, string>> }
>

export type Trigger = Override<
  SiteSchema<'CountedTrigger'> & SiteResponse<'CountedTrigger', 'enabled' | 'again' | 'priority'>,
  { when: TriggerConditions; spoken?: number; answered?: number }
>

export const NEW_TRIGGER: Trigger = { name: '', enabled: true, text: '', again: 'once', priority: 0, when: {} }

export const LISTS = ['page', 'referrer', 'language', 'country'] as const
export const NUMBERS = ['page_s', 'site_s', 'scroll', 'visits_min', 'visits_max'] as const
export const PAIRS = ['campaign', 'attributes'] as const
export const CHOICES = ['online', 'open', 'identified'] as const
type Field = (typeof LISTS | typeof NUMBERS | typeof PAIRS | typeof CHOICES)[number]
export type ConditionFields = Readonly<Record<Field, string>>

/** Lines of `name=value`. */
const parsePairs = (text: string) =>
  Object.fromEntries(
    text.split('\n').flatMap(line => {
      const at = line.indexOf('=')
      return at > 0 ? [[line.slice(0, at).trim(), line.slice(at + 1).trim()]] : []
    }),
  )

export function toConditionFields(when: TriggerConditions): ConditionFields {
  const lists = LISTS.map(name => [name, (when[name] ?? []).join('\n')])
  const numbers = NUMBERS.map(name => [name, when[name] == null ? '' : String(when[name])])
  const pairs = PAIRS.map(name => [
    name,
    Object.entries(when[name] ?? {})
      .map(pair => pair.join('='))
      .join('\n'),
  ])
  const choices = CHOICES.map(name => [name, when[name] == null ? '' : String(when[name])])
  return Object.fromEntries([...lists, ...numbers, ...pairs, ...choices]) as ConditionFields
}

/** Only what somebody has filled in: what is left out need not hold. */
export function parseConditions(text: ConditionFields): TriggerConditions {
  const lines = (value: string) => value.split(/[\n,，]/).flatMap(line => line.trim() || [])
  return Object.fromEntries([
    ...LISTS.filter(name => text[name].trim()).map(name => [name, lines(text[name])]),
    ...NUMBERS.filter(name => text[name] !== '').map(name => [name, Number(text[name])]),
    ...PAIRS.filter(name => text[name].trim()).map(name => [name, parsePairs(text[name])]),
    ...CHOICES.filter(name => text[name]).map(name => [name, text[name] === 'true']),
  ])
}
