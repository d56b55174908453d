// Finds conditions that the server accepts, but that do not match what their author expects.
import { comparable, type Fact, type Facts, factName, valueName } from './facts.ts'
import { type Clause, isLimit, isNegated, isWholeValue, type Row, rowsOf, takesList, valuesOf } from './rows.ts'
import type { EditorTranslator } from './words.ts'

const LIST_SEPARATOR = /[,，、;；]/
const LANGUAGE = /^[a-z]{2,3}(-[a-z\d]*)*$/i

/** The warnings of each row. A condition in a group conflicts with no other, because it need not match. */
export function conditionWarnings(clauses: readonly Clause[], facts: Facts, t: EditorTranslator): Map<Row, string[]> {
  const all = new Map<Row, string[]>()
  const required: Row[] = []
  for (const clause of clauses) {
    for (const row of rowsOf(clause)) all.set(row, rowWarnings(row, row === clause ? required : [], facts, t))
    if (!('any' in clause)) required.push(clause)
  }
  return all
}

export const hasConditionWarnings = (clauses: readonly Clause[], facts: Facts, t: EditorTranslator) =>
  [...conditionWarnings(clauses, facts, t).values()].some(warnings => warnings.length > 0)

function rowWarnings(row: Row, earlier: readonly Row[], facts: Facts, t: EditorTranslator): string[] {
  const fact = facts.get(row.fact)
  const warnings = valuesOf(row)
    .filter(value => value && !isLimit(row.operator))
    .map(value => (fact?.values ? listedValueWarning(row, value, fact, t) : textWarning(row, value, t)))
  if (earlier.some(other => contradicts(row, other)))
    warnings.push(t('condition.contradiction', { fact: factName(facts, row.fact) }))
  if (earlier.some(other => excludes(row, other) || excludes(other, row))) warnings.push(t('condition.excluded'))
  return [...new Set(warnings)].filter(warning => warning !== null)
}

/** Whether a fact with this value meets the condition. */
export const accepts = (row: Row, value: string) => hasValue(row, value) !== isNegated(row.operator)

function hasValue(row: Row, value: string): boolean {
  const actual = comparable(value)
  const matches = (wanted: string) => {
    if (isWholeValue(row.operator)) return actual === wanted
    if (row.operator === 'at_least') return Number(actual) >= Number(wanted)
    if (row.operator === 'at_most') return Number(actual) <= Number(wanted)
    if (row.operator === 'matches') return wanted.split('*').every(part => actual.includes(part))
    return row.operator === 'starts_with' ? actual.startsWith(wanted) : actual.includes(wanted)
  }
  const values = valuesOf(row)
  return values.length === 0 || values.map(comparable).some(matches)
}

function listedValueWarning(row: Row, value: string, fact: Fact, t: EditorTranslator): string | null {
  const isKnown = isWholeValue(row.operator)
    ? valueName(fact, value) !== undefined
    : [...(fact.values?.keys() ?? [])].some(each => hasValue(row, each))
  if (isKnown || fact.isPartial) return null
  return t(isNegated(row.operator) ? 'condition.excludes_nothing' : 'condition.unknown_value', { value })
}

function textWarning(row: Row, value: string, t: EditorTranslator): string | null {
  const { fact, operator, values } = row
  const isWhole = isWholeValue(operator)
  const isPart = operator === 'contains' || operator === 'contains_none'
  if (LIST_SEPARATOR.test(value))
    return t(takesList(operator) ? 'condition.list_in_value' : 'condition.list_in_part', { value })
  if (fact === 'email' && isWhole && !/.@./.test(value)) return t('condition.email_part')
  if (fact === 'page' && !isPart && value.startsWith('/')) return t('condition.page_part')
  if (operator === 'matches') return null
  if (fact === 'country' && !/^[a-z]{2}$/i.test(value)) return t('condition.country_code')
  if (fact !== 'language' || isPart) return null
  if (!LANGUAGE.test(value)) return t('condition.language_code')
  const hasRegion = values.some(each => each.includes('-') && each.split('-')[0] === value.split('-')[0])
  if (!isWhole || hasRegion) return null
  return t(operator === 'is' ? 'condition.language_region' : 'condition.language_region_not', { value })
}

/** A conversation can have several labels, but only one value of every other fact. */
function contradicts(row: Row, other: Row): boolean {
  const isExact = (each: Row) => each.operator === 'is' && each.values.every(Boolean)
  if (row.fact !== other.fact || row.fact === 'label' || !isExact(row) || !isExact(other)) return false
  return !row.values.some(value => accepts(other, value))
}

/** Whether the negated condition rules out everything that the other one asks for. */
function excludes(negated: Row, other: Row): boolean {
  if (negated.fact !== other.fact || !isNegated(negated.operator) || isNegated(other.operator)) return false
  if (negated.operator === 'is_not_set') return true
  if (other.operator === 'is_set' || isLimit(other.operator)) return false
  if (negated.operator === 'is_not' && other.operator !== 'is') return false
  return negated.values.every(Boolean) && valuesOf(other).every(value => hasValue(negated, value))
}
