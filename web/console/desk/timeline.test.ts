import { expect, it } from 'vitest'
import type { SessionEvent } from '../../protocol/frames.ts'
import type { OutboxEntry } from '../../protocol/outbox.ts'
import { type ActivityItem, buildTimeline, type MessageItem } from './timeline.ts'

const visitor = { kind: 'visitor', id: 'v1' } as const
const fern = { kind: 'agent', id: 'a1' } as const
const alder = { kind: 'agent', id: 'a2' } as const

type PartialEvent = Partial<SessionEvent> & { kind: string }
const eventsOf = (...events: PartialEvent[]): SessionEvent[] =>
  events.map((event, at) => ({ session: 's1', seq: at + 1, ts: 1000 * (at + 1), ...event }))

const read = (events: SessionEvent[], more: Partial<Parameters<typeof buildTimeline>[0]> = {}) =>
  buildTimeline({
    events,
    unsent: [],
    failed: [],
    me: 'a1',
    base: 'https://chat.example/desk/',
    visitorRead: 0,
    visitorReceived: 0,
    ...more,
  })

const unsent = (body: OutboxEntry['body'], more: Partial<OutboxEntry> = {}): OutboxEntry => ({
  device: 'd',
  n: 1,
  cid: 'c1',
  body,
  at: 9000,
  who: null,
  ...more,
})

it('shows the notes about merges as activities, unless an agent wrote them', () => {
  const note = { kind: 'note', cid: '$merged_here', text: 'Merged.' }
  const items = read(eventsOf({ ...note, from: { kind: 'system' } }, { ...note, from: fern }))
  expect(items).toMatchObject([{ activity: 'merged_here' }, { kind: 'note', text: 'Merged.' }])
})

it('names the agent whose undo reopened a ticket, and nobody for a later reopening', () => {
  const reopened = { kind: 'reopened', from: { kind: 'system' } } as const
  const undo = { kind: 'recalled', of: 1, from: alder }
  const items = read(eventsOf({ kind: 'message', from: alder }, undo, reopened, { kind: 'closed' }, reopened))
  expect(items.slice(1)).toMatchObject([{ by: 'system', agent: 'a2' }, {}, { by: 'system', agent: null }])
})

it('hides the attributes that are recorded at sign-in', () => {
  const events = eventsOf(...['user', 'name', 'email', 'plan'].map(name => ({ kind: 'attribute', name, value: 'x' })))
  expect((read(events) as ActivityItem[]).map(({ event }) => event.name)).toEqual(['plan'])
})

it("hides an integration's attribute changes, but not those of agents, bots and rules", () => {
  const change = { kind: 'attribute', from: { kind: 'system' }, value: 'x' } as const
  const events = eventsOf(
    { ...change, whose: 'visitor', name: 'last_order' },
    { ...change, whose: 'conversation', name: 'cart' },
    { ...change, name: 'plan', from: fern },
    { ...change, name: 'order', bot: { id: 'b1', name: 'Bot' } },
    { ...change, name: '$rule' },
  )
  expect((read(events) as ActivityItem[]).map(({ event }) => event.name)).toEqual(['plan', 'order', '$rule'])
})

it('adds trimmed lines to their email, or shows them as a note if the email is not loaded', () => {
  const note = {
    kind: 'note',
    from: { kind: 'system' },
    text: 'Trimmed from the email:\nDate: 3 May\nTo: Ada',
  } as const
  const events = eventsOf(
    { kind: 'message', from: visitor, text: 'Hi' },
    { ...note, cid: 'trimmed-1' },
    { ...note, cid: 'trimmed-1', from: fern },
  )
  expect(read(events)).toMatchObject([{ text: 'Hi', trimmed: 'Date: 3 May\nTo: Ada' }, { agent: 'a1' }])
  expect(read(events.slice(1, 2))).toMatchObject([{ kind: 'note', text: note.text }])
})

it('hides the note about what was left out once its email is recalled', () => {
  const events = eventsOf(
    { kind: 'message', from: visitor, text: 'Hi' },
    { kind: 'note', from: { kind: 'system' }, cid: 'omitted-1', text: 'card 4111' },
    { kind: 'note', from: fern, cid: 'omitted-1', text: 'Call back' },
    { kind: 'recalled', from: visitor, of: 1 },
  )
  expect(read(events.slice(0, 2))).toMatchObject([{ text: 'Hi' }, { text: 'card 4111' }])
  expect(read(events)).toMatchObject([{ isRecalled: true }, { text: 'Call back' }])
})

it('shows who did not get a message, but not the removal of that mark', () => {
  const mark = { kind: 'attribute', name: '$undelivered' }
  const items = read(eventsOf({ ...mark, value: 'mia@home.example' }, mark)) as ActivityItem[]
  expect(items.map(({ event }) => event.value)).toEqual(['mia@home.example'])
})

it('applies edits, recalls and reactions to messages', () => {
  const items = read(
    eventsOf(
      { kind: 'message', from: visitor, text: 'good mornign' },
      { kind: 'message', from: visitor, text: 'secret' },
      { kind: 'edited', from: visitor, of: 1, text: 'good morning' },
      { kind: 'recalled', from: visitor, of: 2 },
      { kind: 'reaction', from: fern, of: 1, emoji: '👍' },
      { kind: 'reaction', from: visitor, of: 1, emoji: '👍' },
      { kind: 'reaction', from: fern, of: 1, emoji: '👍', on: false },
      { kind: 'unknown_future_kind', from: visitor },
    ),
  ) as MessageItem[]
  expect(items.map(({ text, isEdited, isRecalled }) => [text, isEdited, isRecalled])).toEqual([
    ['good morning', true, false],
    ['', false, true],
  ])
  expect(items[0]?.reactions).toEqual([{ emoji: '👍', byAgent: false, byVisitor: true }])
})

it('records the previous agent of a transfer, and skips repeats', () => {
  const items = read(
    eventsOf(
      { kind: 'assigned', agent: 'a2' },
      { kind: 'assigned', agent: 'a2' },
      { kind: 'assigned', agent: 'a1' },
      { kind: 'queued', by: fern },
      { kind: 'assigned', agent: 'a2' },
    ),
  ) as ActivityItem[]
  expect(items.map(({ activity, agent, previousAgent }) => [activity, agent, previousAgent])).toEqual([
    ['assigned', 'a2', null],
    ['assigned', 'a1', 'a2'],
    ['queued', 'a1', null],
    ['assigned', 'a2', null],
  ])
})

it('shows an unsent message until its event arrives', () => {
  const events = eventsOf({ kind: 'message', from: fern, text: 'Hello', ts: 9001 })
  const entries = [unsent({ text: 'Hello' }), unsent({ text: 'And?' }, { cid: 'c2' })]
  const items = read(events, { unsent: entries, visitorRead: 1 }) as MessageItem[]
  expect(items.map(({ text, delivery }) => [text, delivery])).toEqual([
    ['Hello', 'read'],
    ['And?', 'sending'],
  ])
})

it("marks a reply as received once the visitor's cursor has passed it", () => {
  const events = eventsOf(...['One', 'Two'].map(text => ({ kind: 'message', from: fern, text })))
  const items = read(events, { visitorReceived: 1 }) as MessageItem[]
  expect(items.map(({ isReceived }) => isReceived)).toEqual([true, false])
})

it('shows an edit at once, and a refused note with its text', () => {
  const events = eventsOf({ kind: 'message', from: fern, text: 'Helo' }, { kind: 'note', from: alder, text: 'vip' })
  const items = read(events, {
    unsent: [unsent({ edit: { of: 1, text: 'Hello' } })],
    failed: [unsent({ note: { text: 'mine' } }, { failure: 'too_long' })],
  }) as MessageItem[]
  expect(items.map(({ kind, text, delivery }) => [kind, text, delivery])).toEqual([
    ['message', 'Hello', 'delivered'],
    ['note', 'vip', null],
    ['note', 'mine', 'failed'],
  ])
})

it('shows only the last rating of each conversation', () => {
  const rated = (conversation: number, comment: string) => ({ kind: 'rated', conversation, score: 5, comment })
  const items = read(eventsOf(rated(1, ''), rated(1, 'Thanks'), rated(2, '')))
  expect(items.map(({ seq }) => seq)).toEqual([2, 3])
})
