import { expect, it } from 'vitest'
import type { TextEdit } from '../../ui/format/formatting.ts'
import { insertImage, insertTable, toggleHeading } from './answer-edits.ts'

const caret = (at: number) => ({ from: at, to: at })
const applied = (text: string, { from, to, insert }: TextEdit) => text.slice(0, from) + insert + text.slice(to)

it('turns the current line into a heading and back', () => {
  expect(applied('a\nb\nc', toggleHeading('a\nb\nc', caret(3)))).toBe('a\n## b\nc')
  expect(applied('### a\nb', toggleHeading('### a\nb', caret(0)))).toBe('a\nb')
})

it('separates a table from the text around it', () => {
  for (const text of ['a', 'a\n', 'a\n\n'])
    expect(applied(text, insertTable(text, caret(text.length), 'C'))).toBe('a\n\n| C 1 | C 2 |\n|---|---|\n|  |  |\n\n')
})

it('puts an image on its own line, with the caret in its empty description', () => {
  const edit = insertImage('a\nb', caret(1), 'image:1')
  expect(applied('a\nb', edit)).toBe('a\n![](image:1)\nb')
  expect(edit.select).toEqual(caret('\n!['.length))
})

it('puts an image below the table that has the caret', () => {
  const table = '| C 1 | C 2 |\n|---|---|\n|  |  |'
  const text = `a\n\n${table}\n\nb`
  for (const at of [3, 8, 3 + table.length])
    expect(applied(text, insertImage(text, caret(at), 'image:1'))).toBe(`a\n\n${table}\n\n![](image:1)\n\nb`)
  expect(insertImage('a | b\nc | d', caret(5), 'image:1').from).toBe(5)
})

it('inserts after the image that has the caret', () => {
  const text = '![](image:1)\n'
  expect(applied(text, insertImage(text, caret(2), 'image:2'))).toBe('![](image:1)\n![](image:2)\n')
  expect(insertTable(text, caret(2), 'C').from).toBe(text.length - 1)
})
