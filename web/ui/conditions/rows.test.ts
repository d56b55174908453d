import { expect, it } from 'vitest'
import { type Condition, clauseOf, conditionOf } from './rows.ts'

it.each<Condition>([
  { fact: 'attribute.company', is: ['Larch, Inc.', 'Pine'] },
  { fact: 'label', is_not: ['vip'] },
  { fact: 'page', starts_with: 'https://shop.example/' },
  { fact: 'text', contains: 'invoice' },
  { fact: 'text', contains_any: ['invoice', 'cancel'] },
  { fact: 'text', contains_none: ['thanks'] },
  { fact: 'page', matches: ['*/鞋', '*/cart'] },
  { fact: 'visit.page_s', at_least: 0 },
  { fact: 'attribute.total', at_most: 9.5 },
  { fact: 'email', is_set: false },
  { fact: 'business_hours', open: false },
  { fact: 'business_hours', is: ['open'] },
  { any: [{ fact: 'email', is_set: true }] },
])('saves %j as it was', condition => {
  expect(conditionOf(clauseOf(condition))).toEqual(condition)
})

it('saves only the values that the operator uses, each once', () => {
  const row = { fact: ' plan ', values: ['pro', 'pro', 'gold'] }
  expect(conditionOf({ ...row, operator: 'is' })).toEqual({ fact: 'plan', is: ['pro', 'gold'] })
  expect(conditionOf({ ...row, operator: 'starts_with' })).toEqual({ fact: 'plan', starts_with: 'pro' })
  expect(conditionOf({ ...row, operator: 'is_not_set' })).toEqual({ fact: 'plan', is_set: false })
})
