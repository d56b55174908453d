// Triggers, and how their conditions convert to and from the form, where every condition is a string.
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

/** Parses lines of `name=value`. */
const parsePairs = (text: string) =>
  Object.fromEntries(
    text.split('\n').flatMap(line => {
      const index = line.indexOf('=')
      return index > 0 ? [[line.slice(0, index).trim(), line.slice(index + 1).trim()]] : []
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

/** Returns only the conditions that are filled in. An empty field does not restrict the trigger. */
export function parseConditions(text: ConditionFields): TriggerConditions {
  const lines = (value: string) => value.split(/[\n,，]/).flatMap(line => line.trim() || [])
  return Object.fromEntries([
    ...LISTS.filter(name => text[name].trim()).map(name => [name, lines(text[name])]),
    ...NUMBERS.filter(name => text[name] !== '').map(name => [name, Number(text[name])]),
    ...PAIRS.filter(name => text[name].trim()).map(name => [name, parsePairs(text[name])]),
    ...CHOICES.filter(name => text[name]).map(name => [name, text[name] === 'true']),
  ])
}
