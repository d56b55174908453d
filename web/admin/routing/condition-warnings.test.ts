import { expect, it } from 'vitest'
import { conditionWarnings } from './condition-warnings.ts'
import type { Fact } from './facts.ts'
import { type Condition, conditionOf, rowOf } from './rules.ts'
import type { ConditionTranslator } from './words.ts'

const t = ((key: string) => key.replace('condition.', '')) as ConditionTranslator
const values = new Map([['customer-care', 'Customer care']])
const facts = new Map<string, Fact>([
  ['mailbox', { name: 'Mailbox', values, ignoresCase: true }],
  ['account', { name: 'Account', values, isPartial: true }],
])
const warningsOf = (...when: Condition[]) => conditionWarnings(when.map(rowOf), facts, t).flat()

it.each<[Condition, string]>([
  [{ fact: 'mailbox', is: ['customer-care', 'Customer care'] }, 'unknown_value'],
  [{ fact: 'mailbox', contains: '@shop.example' }, 'unknown_value'],
  [{ fact: 'text', contains: 'invoice, cancel' }, 'list_in_part'],
  [{ fact: 'subject', is: ['发票，取消'] }, 'list_in_value'],
  [{ fact: 'email', contains: '@Club.example' }, 'email_case'],
  [{ fact: 'email', is: ['@club.example'] }, 'email_part'],
  [{ fact: 'page', starts_with: '/cart' }, 'page_part'],
  [{ fact: 'country', is: ['Germany'] }, 'country_code'],
  [{ fact: 'language', is: ['German'] }, 'language_code'],
  [{ fact: 'language', is: ['de'] }, 'language_region'],
])('warns about %j', (condition, warning) => {
  expect(warningsOf(condition)).toEqual([warning])
})

it.each<Condition>([
  { fact: 'mailbox', is: ['Customer-Care'] },
  { fact: 'mailbox', starts_with: 'customer' },
  { fact: 'account', is: ['unlisted'] },
  { fact: 'email', contains: '@club.example' },
  { fact: 'page', contains: '/cart' },
  { fact: 'country', is: [''] },
  { fact: 'language', is: ['de', 'de-DE'] },
  { fact: 'language', starts_with: 'de' },
])('accepts %j', condition => {
  expect(warningsOf(condition)).toEqual([])
})

it('warns if two conditions exclude each other, except for labels', () => {
  const both = (fact: string, other: string[]) => warningsOf({ fact, is: ['a'] }, { fact, is: other })
  expect([both('plan', ['b']), both('plan', ['a', 'b']), both('label', ['b'])]).toEqual([['contradiction'], [], []])
})

it('keeps a value that contains a comma', () => {
  const condition = { fact: 'attribute.company', is: ['Larch, Inc.', 'Pine'] }
  expect(conditionOf(rowOf(condition))).toEqual(condition)
})
