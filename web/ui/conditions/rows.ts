// Converts conditions between the API and the editor.
import type { SiteSchema } from '../../api/schemas.ts'

export type Condition = SiteSchema<'ConditionView'>
type Alternative = SiteSchema<'AlternativeCondition'>

/** The API's operators, except that `contains` also stands for `contains_any`, and `is_set` is split in two. */
export type Operator =
  | 'is'
  | 'is_not'
  | 'contains'
  | 'contains_none'
  | 'starts_with'
  | 'matches'
  | 'at_least'
  | 'at_most'
  | 'is_set'
  | 'is_not_set'
  | 'open'

/** A condition while it is being edited. */
export interface Row {
  fact: string
  operator: Operator
  /** It keeps the values that the operator does not use, in case the user returns to an earlier one. */
  values: readonly string[]
}

/** A condition, or a group of which one condition must match. */
export type Clause = Row | { any: readonly Row[] }

export const CONDITIONS_MAX = 32

export const rowsOf = (clause: Clause): readonly Row[] => ('any' in clause ? clause.any : [clause])

export const isWholeValue = (operator: Operator) => operator === 'is' || operator === 'is_not' || operator === 'open'
export const isNegated = (operator: Operator) => ['is_not', 'contains_none', 'is_not_set'].includes(operator)
export const isLimit = (operator: Operator) => operator === 'at_least' || operator === 'at_most'
export const takesList = (operator: Operator) =>
  ['is', 'is_not', 'contains', 'contains_none', 'matches'].includes(operator)

/** The values that the operator uses. */
export function valuesOf({ operator, values }: Row): readonly string[] {
  if (operator === 'is_set' || operator === 'is_not_set') return []
  return takesList(operator) ? values : values.slice(0, 1)
}

/** The editor's operators for those that the API lists for a fact. */
export const operatorsOf = (names: readonly string[]): Operator[] =>
  names.flatMap(name => (name === 'contains_any' ? [] : name === 'is_set' ? [name, 'is_not_set'] : [name as Operator]))

function rowOf({ fact = '', is_set, contains_any, any: _, ...rest }: Condition): Row {
  if (is_set != null) return { fact, operator: is_set ? 'is_set' : 'is_not_set', values: [''] }
  const given = Object.entries({ ...rest, contains: rest.contains ?? contains_any }).find(([, value]) => value != null)
  const values = [given?.[1] ?? []].flat().map(String)
  return { fact, operator: (given?.[0] ?? 'is') as Operator, values: values.length > 0 ? values : [''] }
}

export const clauseOf = (condition: Condition): Clause =>
  condition.any ? { any: condition.any.map(rowOf) } : rowOf(condition)

function alternativeOf(row: Row): Alternative {
  const { operator } = row
  const fact = row.fact.trim()
  const values = [...new Set(valuesOf(row))]
  const [first = ''] = values
  if (operator === 'is_set' || operator === 'is_not_set') return { fact, is_set: operator === 'is_set' }
  if (operator === 'open') return { fact, open: first === 'true' }
  if (operator === 'contains') return values.length > 1 ? { fact, contains_any: values } : { fact, contains: first }
  return { fact, [operator]: takesList(operator) ? values : isLimit(operator) ? Number(first) : first }
}

export const conditionOf = (clause: Clause): Condition =>
  'any' in clause ? { any: clause.any.map(alternativeOf) } : alternativeOf(clause)
