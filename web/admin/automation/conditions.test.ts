import { expect, it } from 'vitest'
import { conditionWarnings } from '../routing/condition-warnings.ts'
import type { Fact } from '../routing/facts.ts'
import type { ConditionTranslator } from '../routing/words.ts'
import { type RuleCondition, ruleConditionOf, ruleRowOf } from './conditions.ts'

const t = ((key: string) => key.replace('condition.', '')) as ConditionTranslator
const facts = new Map<string, Fact>([
  ['team', { name: 'Team', values: new Map([['t1', 'Sales']]) }],
  ['email', { name: 'Email', ignoresCase: true }],
])

it.each<RuleCondition>([
  { fact: 'text', contains_any: ['invoice', 'cancel'] },
  { fact: 'text', contains_none: ['thanks'] },
  { fact: 'label', is_not: ['vip'] },
  { fact: 'business_hours', open: false },
  { fact: 'business_hours', is: ['open'] },
])('saves %j as it was', condition => {
  expect(ruleConditionOf(ruleRowOf(condition))).toEqual(condition)
})

it('saves a stored `contains` as a list of one text', () => {
  const row = ruleRowOf({ fact: 'text', contains: 'invoice' })
  expect(ruleConditionOf(row)).toEqual({ fact: 'text', contains_any: ['invoice'] })
})

const text = (part: Partial<RuleCondition>) => ({ fact: 'text', ...part })

it.each<[RuleCondition[], string[]]>([
  [[{ fact: 'team', is_not: ['t1', 't2'] }], ['excludes_nothing']],
  [[text({ contains: 'invoice, cancel' })], ['list_in_value']],
  [[text({ contains_none: ['refund'] }), text({ contains: 'refunded' })], ['excluded']],
  [[text({ contains: 'refund' }), text({ contains_none: ['refunded'] })], []],
  [[text({ contains: 'refund' }), text({ is_not: ['refund'] })], []],
  [[{ fact: 'email', contains: '@Club.example' }], []],
])('checks %j', (when, warnings) => {
  expect(conditionWarnings(when.map(ruleRowOf), facts, t).flat()).toEqual(warnings)
})
