import { describe, expect, it } from 'vitest'
import { agent, ended, joined, message, prompt, waiting } from '../states/fixtures.ts'
import { nextConversationAnchor, threadAt } from './anchor.ts'
import { openChoices, rowsOf } from './thread.ts'

const MINUTE = 60_000
const at = (minutes: number) => new Date(2026, 0, 14, 12, 0).getTime() + minutes * MINUTE
const ann = agent('Ann')

describe('threadAt', () => {
  const first = [message('visitor', 'a', at(0)), joined(ann, at(1)), ended('agent', at(2), ann)]
  const second = [prompt('hi', at(60)), message('visitor', 'b', at(61)), ended('visitor', at(70))]
  const items = [...first, ...second]

  it('finds the conversation of an item', () => {
    expect(threadAt(items, { with: first[1]?.key ?? '' })).toEqual(first)
    expect(threadAt(items, { with: second[0]?.key ?? '' })).toEqual(second)
  })

  it('keeps the newest conversation after it ends', () => {
    expect(threadAt(items.slice(0, -1), 'newest')).toEqual(second.slice(0, -1))
    expect(threadAt(items, 'newest')).toEqual(second)
  })

  it('is empty after the last conversation, until the next message', () => {
    const anchor = nextConversationAnchor(items)
    expect(threadAt(items, anchor)).toEqual([])
    const next = message('visitor', 'c', at(90))
    expect(threadAt([...items, next], anchor)).toEqual([next])
  })

  it('handles an empty timeline', () => {
    expect(threadAt([], 'newest')).toEqual([])
    expect(threadAt([], nextConversationAnchor([]))).toEqual([])
    const only = message('visitor', 'c', at(0))
    expect(threadAt([only], { after: null })).toEqual([only])
  })

  it('treats a reopened conversation as one', () => {
    const again = [...first, waiting(at(3)), message('agent', 'one more thing', at(4))]
    expect(threadAt(again, 'newest')).toEqual(again)
    expect(threadAt(again, { with: first[0]?.key ?? '' })).toEqual(again)
    expect(nextConversationAnchor(again)).toEqual({ after: null })
  })
})

describe('rowsOf', () => {
  const kinds = (rows: ReturnType<typeof rowsOf>) => rows.map(row => row.kind)

  it('groups the messages of one author within five minutes', () => {
    const messages = [0, 1, 9].map(minute => message('visitor', 'x', at(minute)))
    const rows = rowsOf(messages, null).filter(row => row.kind === 'message')
    expect(rows.map(row => [row.isFirst, row.isLast, row.showsTime, row.showsDelivery])).toEqual([
      [true, false, false, false],
      [false, true, true, false],
      [true, true, true, true],
    ])
  })

  it('inserts date separators and the unread marker', () => {
    const messages = [
      message('visitor', 'x', at(0)),
      message('agent', 'y', at(24 * 60)),
      message('agent', 'z', at(24 * 60 + 1)),
    ]
    expect(kinds(rowsOf(messages, messages[2]?.seq ?? null))).toEqual([
      'day',
      'message',
      'day',
      'message',
      'new',
      'message',
    ])
  })

  it('shows no delivery state for a failed message', () => {
    const messages = [
      message('visitor', 'x', at(0)),
      message('visitor', 'y', at(1), { delivery: 'failed', failure: 'refused' }),
    ]
    expect(rowsOf(messages, null).map(row => row.kind === 'message' && row.showsDelivery)).toEqual([false, true, false])
  })
})

it('marks the picked choice on its question', () => {
  const question = message('system', 'Which?', at(0), { choices: ['Red', 'Blue'] })
  const messages = [question, message('visitor', 'Blue', at(1), { replyTo: question.seq })]
  expect(rowsOf(messages, null).flatMap(row => (row.kind === 'message' ? [row.picked] : []))).toEqual(['Blue', null])
})

describe('openChoices', () => {
  const question = message('agent', 'Which?', at(0), { choices: ['Red', 'Blue'] })

  it('returns the choices until a reply, a recall or the end', () => {
    expect(openChoices([question])).toEqual({ seq: question.seq, choices: ['Red', 'Blue'] })
    expect(openChoices([question, joined(ann, at(1))])?.choices).toHaveLength(2)
    expect(openChoices([question, message('visitor', 'Red', at(1))])).toBeNull()
    expect(openChoices([question, ended('agent', at(1))])).toBeNull()
    expect(openChoices([{ ...question, isRecalled: true }])).toBeNull()
  })
})
