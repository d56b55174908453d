import { expect, test } from 'vitest'
import type { ThreadEmails } from '../channel/email-drafts.ts'
import type { TimelineItem } from '../desk/timeline.ts'
import { leftOutCustomer } from './left-out-customer.ts'

const thread = { to: 'mia', cc: ['kim'], linked_addresses: ['mia at work'], subject: '', signature: '', quoting: true }
const list = (...addresses: string[]) => addresses.map(address => ({ address }))
const from = (author: string) => ({ item: { from: 'visitor' }, email: { author } })
const reply = (to: string, ...cc: string[]) => ({ item: { from: 'agent' }, email: { to: list(to), cc: list(...cc) } })
const undone = (step: Step) => ({ ...step, item: { ...step.item, isRecalled: true } })
const resolved = { item: { kind: 'activity', activity: 'closed' } }
const sending = { item: { from: 'agent', seq: null, delivery: 'sending' } }

type Step = { item: object; email?: object }

function find(steps: readonly Step[], lastTo?: string) {
  const items = steps.map(({ item }, at) => ({ kind: 'message', seq: at + 1, ...item })) as TimelineItem[]
  const emails = steps.flatMap(({ email }, at) => (email ? [{ of: at + 1, to: [], cc: [], bcc: [], ...email }] : []))
  return leftOutCustomer({ thread, emails } as unknown as ThreadEmails, items, lastTo ? { to: [lastTo] } : undefined)
}

test.each<[string, Step[], string[]]>([
  ['the only reply went to a Cc', [from('mia'), reply('kim')], ['mia']],
  ['they wrote again after that', [from('mia'), reply('kim'), from('mia')], ['mia']],
  ['their answer was undone', [from('mia'), undone(reply('mia')), reply('kim')], ['mia']],
  ['nobody has replied', [from('mia')], []],
  ['the reply to the Cc was undone', [from('mia'), undone(reply('kim'))], []],
  ['they were in Cc', [from('mia'), reply('kim', 'mia')], []],
  ['their linked address was answered', [from('mia at work'), reply('mia at work')], []],
  ['they were answered first', [from('mia'), reply('mia'), from('kim'), reply('kim')], []],
  ['they were answered later', [from('mia'), reply('kim'), reply('mia')], []],
  ['they only thanked after both replies', [from('mia'), reply('mia'), reply('kim'), from('mia')], []],
  ['their email was resolved earlier', [from('mia'), resolved, from('kim'), reply('kim')], []],
])('the customer who is left out when %s', (_, steps, expected) => {
  expect(find(steps)).toEqual(expected)
})

test('a reply counts before its headers have loaded', () => {
  expect(find([from('mia'), sending], 'kim')).toEqual(['mia'])
  expect(find([from('mia'), reply('kim'), sending], 'mia')).toEqual([])
})
