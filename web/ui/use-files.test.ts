import { expect, test } from 'vitest'
import { isFilePaste } from './use-files.ts'

test.each([
  ['cells from Excel', 'image.png', 'A\t1', '<table><td>A<td>1</table>', false],
  ['text and a picture from Word', 'image.png', 'Dear Ann', '<p>Dear Ann<img src="a.png"></p>', false],
  ['text with a picture of it', 'image.png', 'Dear Ann', '', false],
  ['only text', '', 'Dear Ann', '', false],
  ['a screenshot', 'image.png', '', '', true],
  ['an image from a web page', 'image.png', 'https://a.example/1', '<meta charset="utf-8"><img src="1">', true],
  ['a file from Finder', 'Bill 1.pdf', 'Bill 1.pdf', '', true],
  ['a file from a Linux file manager', 'Bill 1.pdf', 'file:///Bill%201.pdf', '', true],
])('pasting %s', (_what, name, text, html, isAttached) => {
  const getData = (type: string) => (type === 'text/html' ? html : text)
  expect(isFilePaste({ files: name ? [{ name }] : [], getData })).toBe(isAttached)
})
