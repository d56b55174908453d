import { expect, it } from 'vitest'
import { envelopeProblem } from '../desk/envelope.ts'
import { splitAddresses } from './addresses.ts'

it('splits pasted recipients, and keeps what is not an address', () => {
  const pasted = '"Park, Dee" <Dee@Example.org>; a@b.example c@d.example，noa'
  expect(splitAddresses(pasted)).toEqual(['dee@example.org', 'a@b.example', 'c@d.example', 'noa'])
  expect(splitAddresses('a@b.example、c@d.example')).toEqual(['a@b.example', 'c@d.example'])
  expect(splitAddresses(' , ')).toEqual([])
})

it('converts the full-width characters of an input method', () => {
  expect(splitAddresses('Ｄｅｅ＠example。org；a＠b．example')).toEqual(['dee@example.org', 'a@b.example'])
})

it('holds back an email without a recipient, or with an invalid one', () => {
  expect(envelopeProblem({ cc: ["o'neil+1@example.org"] })).toBeNull()
  expect(envelopeProblem({ to: [], cc: ['a@b.example'] })).toBe('no_recipient')
  expect(envelopeProblem({ bcc: ['noa'] })).toBe('invalid')
  expect(envelopeProblem({ to: Array(51).fill('a@b.example') })).toBe('too_many')
})
