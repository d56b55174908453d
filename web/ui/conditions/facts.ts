// The fields that conditions can test, as the editor shows them. The API calls them facts.
import type { SiteSchema } from '../../api/schemas.ts'
import { isChannel } from '../channels.ts'
import { type Operator, operatorsOf } from './rows.ts'
import { type EditorTranslator, textOf } from './words.ts'

export type FactUse = SiteSchema<'FactUse'>
type Definition = SiteSchema<'FactDefinition'>

export const SECTIONS = ['ticket', 'customer', 'visit', 'site'] as const

export interface Fact {
  name: string
  section?: (typeof SECTIONS)[number]
  /** The first one is the default. Without the list, the fact has the operators of a text. */
  operators?: readonly Operator[]
  /** The possible values, with their display names. Without it, the value is free text. */
  values?: ReadonlyMap<string, string> | undefined
  /** True if `values` may lack some that the user is not allowed to list. */
  isPartial?: boolean
  /** True if the visitor's page measures it, so that it cannot be in a group. */
  isWait?: boolean
  /** Offered while the user types free text. */
  suggestions?: readonly string[] | undefined
}

export type Facts = ReadonlyMap<string, Fact>

/** Page data can be any text, or a number. */
export const OTHER_OPERATORS: readonly Operator[] = [
  ...(['contains', 'contains_none', 'is', 'is_not', 'starts_with', 'matches'] as const),
  ...(['at_least', 'at_most', 'is_set', 'is_not_set'] as const),
]

/** The facts of `GET /v1/facts` that a feature has. `own` adds what only other lists know, such as the teams. */
export function factsFor(
  use: FactUse,
  definitions: readonly Definition[],
  own: Readonly<Record<string, Partial<Fact>>>,
  t: EditorTranslator,
): Map<string, Fact> {
  const fact = (definition: Definition): Fact => ({
    name: definition.title || (textOf(`fact.${definition.name}`, t) ?? rawName(definition.name)),
    section: sectionOf(definition.name),
    operators: operatorsOf(definition.operators),
    values: valuesOf(definition, t),
    isWait: definition.type === 'wait',
    ...own[definition.name],
  })
  return new Map(definitions.filter(({ uses }) => uses.includes(use)).map(each => [each.name, fact(each)]))
}

function sectionOf(name: string): (typeof SECTIONS)[number] {
  if (name === 'page' || name.startsWith('visit.')) return 'visit'
  if (name === 'online' || name === 'business_hours') return 'site'
  const isCustomer = name.startsWith('attribute.') || ['language', 'country', 'email', 'name'].includes(name)
  return isCustomer ? 'customer' : 'ticket'
}

function valuesOf({ name, type, values }: Definition, t: EditorTranslator): Fact['values'] {
  const nameOf = (value: string) => {
    if (type === 'boolean') return textOf(`value.${value}`, t)
    return name === 'channel' && isChannel(value) ? t(`channel.${value}`) : textOf(`value.${name}.${value}`, t)
  }
  const all = type === 'boolean' || type === 'hours' ? ['true', 'false'] : values
  return all.length > 0 ? new Map(all.map(value => [value, nameOf(value) ?? value])) : undefined
}

const rawName = (fact: string) => fact.replace(/^(attribute|visit\.campaign)\./, '')

/** A fact that the site's pages set keeps its raw name. */
export const factName = (facts: Facts, fact: string) => facts.get(fact)?.name ?? rawName(fact)

/** About the form in which the node compares a value: without case and accents. */
export const comparable = (value: string) =>
  value
    .normalize('NFKD')
    .replace(/[\u0300-\u036f]/g, '')
    .toLowerCase()

/** The display name of a value, or undefined if the fact does not list it. */
export const valueName = (fact: Fact | undefined, value: string) =>
  fact?.values?.get(value) ?? [...(fact?.values ?? [])].find(([each]) => comparable(each) === comparable(value))?.[1]
