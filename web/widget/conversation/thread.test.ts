import { describe, expect, it } from 'vitest'
import { agent, ended, joined, message, prompt, waiting } from '../states/fixtures.ts'
import { lastEnd, threadAt } from './anchor.ts'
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

  it('stays with the newest one when it ends', () => {
    expect(threadAt(items.slice(0, -1), 'newest')).toEqual(second.slice(0, -1))
    expect(threadAt(items, 'newest')).toEqual(second)
  })

  it('is empty after the last end, until something is said', () => {
    const place = lastEnd(items)
    expect(threadAt(items, place)).toEqual([])
    const next = message('visitor', 'c', at(90))
    expect(threadAt([...items, next], place)).toEqual([next])
  })

  it('begins with nothing', () => {
    expect(threadAt([], 'newest')).toEqual([])
    expect(threadAt([], lastEnd([]))).toEqual([])
    const only = message('visitor', 'c', at(0))
    expect(threadAt([only], { after: null })).toEqual([only])
  })

  it('goes on over an end after which the conversation was opened again', () => {
    const again = [...first, waiting(at(3)), message('agent', 'one more thing', at(4))]
    expect(threadAt(again, 'newest')).toEqual(again)
    expect(threadAt(again, { with: first[0]?.key ?? '' })).toEqual(again)
    expect(lastEnd(again)).toEqual({ after: null })
  })
})

describe('rowsOf', () => {
  const kinds = (rows: ReturnType<typeof rowsOf>) => rows.map(row => row.kind)

  it('keeps together what one person says within five minutes', () => {
    const said = [0, 1, 9].map(minute => message('visitor', 'x', at(minute)))
    const rows = rowsOf(said, null).filter(row => row.kind === 'said')
    expect(rows.map(row => [row.isFirst, row.isLast, row.hasTime, row.hasState])).toEqual([
      [true, false, false, false],
      [false, true, true, false],
      [true, true, true, true],
    ])
  })

  it('says the day before its first item, and where the new messages begin', () => {
    const said = [
      message('visitor', 'x', at(0)),
      message('agent', 'y', at(24 * 60)),
      message('agent', 'z', at(24 * 60 + 1)),
    ]
    expect(kinds(rowsOf(said, said[2]?.seq ?? null))).toEqual(['day', 'said', 'day', 'said', 'new', 'said'])
  })

  it('shows no state of a message that failed', () => {
    const said = [
      message('visitor', 'x', at(0)),
      message('visitor', 'y', at(1), { delivery: 'failed', failure: 'refused' }),
    ]
    expect(rowsOf(said, null).map(row => row.kind === 'said' && row.hasState)).toEqual([false, true, false])
  })
})

it('marks what was chosen at its question', () => {
  const asked = message('system', 'Which?', at(0), { choices: ['Red', 'Blue'] })
  const said = [asked, message('visitor', 'Blue', at(1), { replyTo: asked.seq })]
  expect(rowsOf(said, null).flatMap(row => (row.kind === 'said' ? [row.picked] : []))).toEqual(['Blue', null])
})

describe('openChoices', () => {
  const asked = message('agent', 'Which?', at(0), { choices: ['Red', 'Blue'] })

  it('offers them until somebody says something or it is over', () => {
    expect(openChoices([asked])).toEqual({ seq: asked.seq, choices: ['Red', 'Blue'] })
    expect(openChoices([asked, joined(ann, at(1))])?.choices).toHaveLength(2)
    expect(openChoices([asked, message('visitor', 'Red', at(1))])).toBeNull()
    expect(openChoices([asked, ended('agent', at(1))])).toBeNull()
    expect(openChoices([{ ...asked, isRecalled: true }])).toBeNull()
  })
})
