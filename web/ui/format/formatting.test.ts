import { expect, test } from 'vitest'
import { continueList, FORMATS, type TextEdit, type TextRange } from './formatting.ts'

/** The selection is written as ‹this›. */
function edit(marked: string, command: (text: string, range: TextRange) => TextEdit | null | undefined): string {
  const text = marked.replace(/[‹›]/g, '')
  const result = command(text, { from: marked.indexOf('‹'), to: marked.indexOf('›') - 1 })
  if (!result) return marked
  const { from, to, insert, select = { from: insert.length, to: insert.length } } = result
  const inner = `${insert.slice(0, select.from)}‹${insert.slice(select.from, select.to)}›${insert.slice(select.to)}`
  return text.slice(0, from) + inner + text.slice(to)
}
const format = (name: string, marked: string) =>
  edit(marked, (text, range) => FORMATS.find(({ label }) => label === `format.${name}`)?.apply(text, range))

test.each([
  ['bold', 'a ‹big› tent', 'a **‹big›** tent'],
  ['bold', 'a ‹›', 'a **‹›**'],
  ['bold', '请‹注意›查收', '请**‹注意›**查收'],
  ['bold', '‹- one\n\ntwo›', '‹- **one**\n\n**two**›'],
  ['code', '‹SAVE10›', '`‹SAVE10›`'],
  ['code', '‹a\n  b›', '‹```\na\n  b\n```›'],
  ['bullets', 'Pack:\n‹tent\npoles›\nThanks', 'Pack:\n‹- tent\n- poles›\nThanks'],
  ['numbers', '‹tent\npoles›', '‹1. tent\n2. poles›'],
  ['bullets', '‹›', '- ‹›'],
])('%s turns %j into %j, and back', (name, plain, formatted) => {
  expect(format(name, plain)).toBe(formatted)
  expect(format(name, formatted)).toBe(plain)
})

test.each([
  ['bold', 'a ‹big ›tent', 'a **‹big›** tent'],
  ['bold', 'un‹believ›able', '**‹unbelievable›**'],
  ['bold', '**big‹›**', '**big**‹›'],
  ['numbers', '‹- a\n- b\n›c', '‹1. a\n2. b›\nc'],
  ['link', 'see ‹returns›', 'see [returns](‹https://›)'],
  ['link', '‹https://a.example›', '[‹›](https://a.example)'],
])('%s turns %j into %j', (name, before, after) => {
  expect(format(name, before)).toBe(after)
})

test('a line break continues a list, and ends it after an empty item', () => {
  expect(['1. a‹›', '- a‹›', '- a\n- ‹›', 'a‹›'].map(text => edit(text, continueList))).toEqual([
    '1. a\n2. ‹›',
    '- a\n- ‹›',
    '- a\n‹›',
    'a‹›',
  ])
})
