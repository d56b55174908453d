import { expect, test } from 'vitest'
import type { ConversationView } from '../../api/types.ts'
import { fillVariables, findUnfilled } from './variables.ts'

const view = { attributes: { visitor: { plan: '{{site}}' } }, facts: [{ name: 'city', value: 'Oslo' }] }
const values = { view: view as unknown as ConversationView, site: 'shop', displayName: null, username: 'ann' }

test.each([
  ['{{ visitor.city }} {{site}} {{visitor.plan}}', 'Oslo shop {{site}}'],
  ['Hi {{visitor.name| there }}{{visitor.age|}}', 'Hi there'],
  ['{{agent.name}} of {{agent.name|our team}}', 'ann of our team'],
  ['Thank you, {{visitor.name}}!', 'Thank you, {{visitor.name}}!'],
])('%s becomes %s', (text, filled) => {
  expect(fillVariables(text, values)).toBe(filled)
})

test('unfilled visitor variables are found, except in code', () => {
  expect(findUnfilled('Hi {{visitor.name}}')).toEqual({ variable: '{{visitor.name}}', from: 3, to: 19 })
  expect(findUnfilled('Write `{{visitor.name}}` or {{total}}')).toBeNull()
})
