import { expect, it } from 'vitest'
import { bodyOf, draftOf, examples, mayAnswerFirst, type Rule } from './rule.ts'

it('saves each example as it is defined', () => {
  const all = examples(key => key)
  expect(all).toHaveLength(5)
  for (const { name, ...rule } of all) expect(bodyOf(draftOf({ name, ...rule }))).toMatchObject(rule)
})

it('keeps actions without a value, and drops the period when the trigger has none', () => {
  const rule: Rule = {
    name: 'a',
    trigger: 'agent_silent',
    after_s: 60,
    include_existing: true,
    actions: [{ spam: true }],
  }
  expect(bodyOf({ ...draftOf(rule), trigger: 'rated' })).toMatchObject({
    after_s: null,
    include_existing: false,
    actions: [{ spam: true }],
  })
})

it('limits the silence examples to conversations that wait for the customer', () => {
  const when = [{ fact: 'state', is: ['waiting_for_customer'] }]
  expect(examples(key => key).filter(({ trigger }) => trigger === 'visitor_silent')).toMatchObject([
    { when },
    { when: [...when, { fact: 'channel', is: ['email'] }] },
  ])
})

it('warns about mailboxes only for a reply that may precede every answer', () => {
  const warns = (trigger: Rule['trigger'], action: Rule['actions'][number]) =>
    mayAnswerFirst(draftOf({ name: 'rule', trigger, actions: [action] }))
  expect(warns('visitor_opened', { say: 'Thanks' })).toBe(true)
  expect([warns('visitor_opened', { label: 'new' }), warns('visitor_silent', { say: 'Hello?' })]).toEqual([
    false,
    false,
  ])
})
