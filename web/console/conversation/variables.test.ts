import { expect, test } from 'vitest'
import type { ConversationCustomer, ConversationView } from '../../api/types.ts'
import { fillVariables, findUnfilled } from './variables.ts'

const view = { attributes: { visitor: { plan: '{{site}}' } }, facts: [{ name: 'city', value: 'Oslo' }] }
const customer = {
  email: 'mia@example.org',
  attributes: { company: 'Larch' },
} as unknown as ConversationCustomer['customer']
const values = {
  view: view as unknown as ConversationView,
  customer,
  ticketNumber: 1042,
  site: 'shop',
  displayName: null,
}

test.each([
  ['{{ visitor.city }} {{site}} {{visitor.plan}}', 'Oslo shop {{site}}'],
  ['Hi {{visitor.name| there }}{{visitor.age|}}', 'Hi there'],
  ['{{agent.name}} of {{agent.name|our team}}', 'shop of our team'],
  ['#{{ticket.number}}: {{visitor.company}}, {{visitor.email}}', '#1042: Larch, mia@example.org'],
  ['Thank you, {{visitor.name}}!', 'Thank you, {{visitor.name}}!'],
])('%s becomes %s', (text, filled) => {
  expect(fillVariables(text, values)).toBe(filled)
})

test('unfilled visitor variables are found, except in code', () => {
  expect(findUnfilled('Hi {{visitor.name}}')).toEqual({ variable: '{{visitor.name}}', from: 3, to: 19 })
  expect(findUnfilled(fillVariables('#{{ticket.number}}', { ...values, ticketNumber: null }))?.from).toBe(1)
  expect(findUnfilled(fillVariables('Dear {{customer.name}}', values))?.variable).toBe('{{customer.name}}')
  expect(findUnfilled('Write `{{visitor.name}}` or {{total}}')).toBeNull()
})

test('the first name is not guessed from the name', () => {
  const named = { ...values, customer: { ...customer, name: 'Dr. Jane Doe' } as typeof customer }
  expect(fillVariables('Hi {{visitor.first_name|there}}', named)).toBe('Hi there')
})
