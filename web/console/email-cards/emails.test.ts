import { expect, it } from 'vitest'
import type { SessionEvent } from '../../protocol/frames.ts'
import { buildTimeline } from '../desk/timeline.ts'
import { authorOf, type EmailPage, emailOf, loadEmails, withoutSubjectLines } from './emails.ts'

const pageOf = (next: number | null, ...ranges: [number, number][]) =>
  ({ emails: ranges.map(([of, last]) => ({ of, last })), next, thread: null }) as unknown as EmailPage

it('loads the emails of the loaded events, and finds the card of each part', async () => {
  const pages = [pageOf(400, [450, 451]), pageOf(200, [300, 300]), pageOf(null, [1, 1])]
  const page = await loadEmails({ get: async <T>() => pages.shift() as T }, 's1', 250)
  expect([1, 300, 451, 452, null].map(seq => emailOf(page, seq)?.of ?? 0)).toEqual([0, 300, 450, 0, 0])
})

it('keeps the subject line only for an email without a card', () => {
  const message = { kind: 'message', from: { kind: 'visitor', id: 'v1' }, text: 'Hello' }
  const subject = { kind: 'attribute', from: { kind: 'system' }, name: 'subject', value: 'Order' }
  const events = [message, subject, message, subject].map(
    (event, at) => ({ session: 's1', seq: at + 1, ts: 0, ...event }) as SessionEvent,
  )
  const items = buildTimeline({ events, unsent: [], failed: [], me: 'a1', base: 'https://a.example/', visitorRead: 0 })
  expect(withoutSubjectLines(items, pageOf(null, [3, 3])).map(({ seq }) => seq)).toEqual([1, 2, 3])
  expect(withoutSubjectLines(items, null).map(({ seq }) => seq)).toEqual([1, 3])
})

it("names an email's author, also if a form sent it", () => {
  const headers = {
    from: { name: 'Shop', address: 'shop@a.example' },
    reply_to: [{ name: 'Mia', address: 'mia@a.example' }],
  }
  const names = ['shop', 'mia', 'kim'].map(name => authorOf({ ...headers, author: `${name}@a.example` }))
  expect(names).toEqual(['Shop', 'Mia', 'kim@a.example'])
})
