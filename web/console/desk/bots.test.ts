import { expect, test } from 'vitest'
import { BOT, FakeSite } from '../testing/fake-site.ts'
import { rowFromConversation } from './inbox-row.ts'
import { buildTimeline } from './timeline.ts'
import { filtersOf, matchesFilters } from './views.ts'

function setUp() {
  const site = new FakeSite()
  const session = site.add('s')
  site.visitor('s', 'How do I return it?', 60_000)
  site.bot('s', 'Within **30 days**.', { step: 'knowledge', entries: ['Returns'] })
  const items = () =>
    buildTimeline({ events: session.events, unsent: [], failed: [], me: 'a1', base: '', visitorRead: 0 })
  const kinds = () => items().map(item => (item.kind === 'activity' ? item.activity : item.kind))
  return { site, session, items, kinds, row: () => rowFromConversation(session.view, session.events) }
}

const detect = (site: FakeSite, name: string, value: string) =>
  site.append('s', { kind: 'attribute', from: { kind: 'system' }, bot: BOT, whose: 'conversation', name, value })

test("an answer's record belongs to the answer and is not a note", () => {
  const { items, kinds } = setUp()
  expect(kinds()).toEqual(['message', 'message'])
  expect(items()[1]).toMatchObject({ record: { entries: ['Returns'] } })
})

test.each(['before', 'after'])('a handoff is one card if `queued` comes %s its record', order => {
  const { site, session, items, kinds } = setUp()
  const { seq } = site.visitor('s', 'Order 10-2418 leaks')
  detect(site, 'order', '10-2418')
  site.handOff('s', { handoff: 'low_confidence', question_seq: seq })
  if (order === 'after') session.events.push(...session.events.splice(-2).reverse())
  expect(kinds()).toEqual(['message', 'message', 'message', 'attribute', 'handoff'])
  expect(items().at(-1)).toMatchObject({
    handoff: { question: 'Order 10-2418 leaks', entities: [{ name: 'order', value: '10-2418' }] },
  })
})

test("a handoff card omits an earlier conversation's entities", () => {
  const { site, items } = setUp()
  detect(site, 'order', '10-2418')
  site.append('s', { kind: 'closed', by: { kind: 'system' } })
  site.visitor('s', 'A person, please')
  site.handOff('s', { handoff: 'requested' })
  expect(items().at(-1)).toMatchObject({ handoff: { entities: [] } })
})

test("a bot's note is the summary after a handoff, and a normal note before it", () => {
  const { site, items, kinds } = setUp()
  site.botNote('s', 'Check the receipt')
  detect(site, 'email', 'ivy@mail.example')
  site.handOff('s', { handoff: 'entry' })
  site.assign('s')
  site.botNote('s', 'Ivy wants a refund.')
  expect(kinds().slice(2)).toEqual(['note', 'attribute', 'handoff', 'assigned'])
  expect(items().at(-2)).toMatchObject({ handoff: { summary: 'Ivy wants a refund.', entities: [{ name: 'email' }] } })
})

test('a conversation with a bot waits for an agent only from the handoff', () => {
  const { site, session, row } = setUp()
  const views = () => (['bot', 'waiting', 'all'] as const).filter(id => matchesFilters(filtersOf(id, []) ?? {}, row()))
  expect(row()).toMatchObject({ waitingSince: null, unread: 0 })
  expect(views()).toEqual(['bot'])
  site.handOff('s', { handoff: 'requested' })
  expect(row().waitingSince).toBe(session.events.at(-1)?.ts)
  expect(views()).toEqual(['waiting', 'all'])
  expect(row()).toMatchObject({ text: 'How do I return it?', by: 'visitor' })
})
