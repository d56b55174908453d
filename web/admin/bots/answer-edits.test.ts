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

it('puts an image on its own line, and describes it by its name', () => {
  expect(applied('a\nb', insertImage('a\nb', caret(1), 'main_menu[2].png', 'image:1'))).toBe(
    'a\n![main menu 2](image:1)\nb',
  )
})
