import { expect, it } from 'vitest'
import type { Fact } from './facts.ts'
import { type Condition, clauseOf } from './rows.ts'
import { conditionWarnings } from './warnings.ts'
import type { EditorTranslator } from './words.ts'

const t = ((key: string) => key.replace('condition.', '')) as EditorTranslator
const values = new Map([['customer-care', 'Customer care']])
const facts = new Map<string, Fact>([
  ['mailbox', { name: 'Mailbox', values }],
  ['account', { name: 'Account', values, isPartial: true }],
])
const warningsOf = (...when: Condition[]) => [...conditionWarnings(when.map(clauseOf), facts, t).values()].flat()

it.each<[Condition, string]>([
  [{ fact: 'mailbox', is: ['customer-care', 'Customer care'] }, 'unknown_value'],
  [{ fact: 'mailbox', contains: '@shop.example' }, 'unknown_value'],
  [{ fact: 'text', starts_with: 'invoice, cancel' }, 'list_in_part'],
  [{ any: [{ fact: 'text', contains: 'invoice, cancel' }] }, 'list_in_value'],
  [{ fact: 'mailbox', is_not: ['sales'] }, 'excludes_nothing'],
  [{ fact: 'subject', is: ['发票，取消'] }, 'list_in_value'],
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
  { fact: 'email', contains: '@Club.example' },
  { fact: 'language', matches: ['de', 'de-*'] },
  { fact: 'mailbox', is_set: false },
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

const text = (part: Condition) => ({ fact: 'text', ...part })

it.each<[Condition[], string[]]>([
  [[text({ contains_none: ['refund'] }), text({ contains: 'refunded' })], ['excluded']],
  [[text({ contains: 'refund' }), text({ is_set: false })], ['excluded']],
  [[text({ contains: 'refund' }), text({ contains_none: ['refunded'] })], []],
  [[text({ contains: 'refund' }), text({ is_not: ['refund'] })], []],
  [[text({ contains_none: ['refund'] }), text({ is_set: true })], []],
  [[{ any: [text({ is: ['a'] }), text({ is: ['b'] })] }, text({ is: ['a'] })], []],
])('checks %j', (when, warnings) => {
  expect(warningsOf(...when)).toEqual(warnings)
})
