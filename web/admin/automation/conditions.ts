// Converts the conditions of automation rules between the API and the form.
import type { SiteSchema } from '../../api/schemas.ts'
import { type ConditionOperator, type ConditionRow, conditionOf, rowOf } from '../routing/rules.ts'

export type RuleCondition = SiteSchema<'AutomationCondition'>

export const RULE_OPERATORS: readonly ConditionOperator[] = [
  'is',
  'is_not',
  'starts_with',
  'contains_any',
  'contains_none',
]
/** The form's field for business hours. It differs from the API's, because a page can set a fact of that name. */
export const HOURS_FACT = '$business_hours'

export function ruleRowOf(condition: RuleCondition): ConditionRow {
  const { fact, open, contains } = condition
  if (open != null) return { fact: HOURS_FACT, operator: 'is', values: [open ? 'open' : 'closed'] }
  if (contains != null) return { fact, operator: 'contains_any', values: [contains] }
  for (const operator of ['is_not', 'contains_any', 'contains_none'] as const) {
    const values = condition[operator]
    if (values) return { fact, operator, values }
  }
  return rowOf(condition)
}

export function ruleConditionOf(row: ConditionRow): RuleCondition {
  if (row.fact === HOURS_FACT) return { fact: 'business_hours', open: row.values[0] === 'open' }
  return conditionOf(row)
}
