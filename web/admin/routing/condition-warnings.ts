// Finds conditions that the server accepts, but that do not match what their author expects.
import { comparable, type Fact, type Facts, factName, valueName } from './facts.ts'
import { type ConditionRow, valuesOf } from './rules.ts'
import type { ConditionTranslator } from './words.ts'

const LIST_SEPARATOR = /[,，、;；]/
const LANGUAGE = /^[a-z]{2,3}(-[A-Za-z\d]*)*$/

/** The warnings of each row. */
export const conditionWarnings = (rows: readonly ConditionRow[], facts: Facts, t: ConditionTranslator): string[][] =>
  rows.map((row, index) => {
    const fact = facts.get(row.fact)
    const warnings = valuesOf(row)
      .filter(Boolean)
      .map(value => (fact?.values ? listedValueWarning(row, value, fact, t) : textWarning(row, value, t)))
    if (rows.slice(0, index).some(earlier => contradicts(row, earlier, fact)))
      warnings.push(t('condition.contradiction', { fact: factName(facts, row.fact) }))
    return [...new Set(warnings)].filter(warning => warning !== null)
  })

/** Whether a fact with this value meets the condition. */
export const accepts = (row: ConditionRow, value: string, fact: Fact | undefined) =>
  valuesOf(row).some(each => {
    const actual = comparable(fact, value)
    const wanted = comparable(fact, each)
    if (row.operator === 'is') return actual === wanted
    return row.operator === 'contains' ? actual.includes(wanted) : actual.startsWith(wanted)
  })

function listedValueWarning(row: ConditionRow, value: string, fact: Fact, t: ConditionTranslator): string | null {
  const isKnown =
    row.operator === 'is'
      ? valueName(fact, value) !== undefined
      : [...(fact.values?.keys() ?? [])].some(each => accepts(row, each, fact))
  return isKnown || fact.isPartial ? null : t('condition.unknown_value', { value })
}

function textWarning({ fact, operator, values }: ConditionRow, value: string, t: ConditionTranslator): string | null {
  const isWhole = operator === 'is'
  if (LIST_SEPARATOR.test(value)) return t(isWhole ? 'condition.list_in_value' : 'condition.list_in_part', { value })
  if (fact === 'email' && value !== value.toLowerCase()) return t('condition.email_case')
  if (fact === 'email' && isWhole && !/.@./.test(value)) return t('condition.email_part')
  if (fact === 'page' && operator !== 'contains' && value.startsWith('/')) return t('condition.page_part')
  if (fact === 'country' && !/^[A-Z]{2}$/.test(value)) return t('condition.country_code')
  if (fact !== 'language' || operator === 'contains') return null
  if (!LANGUAGE.test(value)) return t('condition.language_code')
  const hasRegion = values.some(each => each.includes('-') && each.split('-')[0] === value.split('-')[0])
  return isWhole && !hasRegion ? t('condition.language_region', { value }) : null
}

/** A conversation can have several labels, but only one value of every other fact. */
function contradicts(row: ConditionRow, other: ConditionRow, fact: Fact | undefined): boolean {
  const isExact = (each: ConditionRow) => each.operator === 'is' && each.values.every(Boolean)
  if (row.fact !== other.fact || row.fact === 'label' || !isExact(row) || !isExact(other)) return false
  return !row.values.some(value => accepts(other, value, fact))
}
