// The edits with which the entry editor inserts headings, tables and images.
import type { TextEdit, TextRange } from '../../ui/format/formatting.ts'

/** Turns the line with the caret into a heading, or back into text. */
export function toggleHeading(text: string, { from }: TextRange): TextEdit {
  const start = text.slice(0, from).lastIndexOf('\n') + 1
  const line = text.slice(start).split('\n', 1)[0] ?? ''
  const title = line.replace(/^#{1,6} +/, '')
  return { from: start, to: start + line.length, insert: title === line ? `## ${line}` : title }
}

/** Inserts an empty table after the selection, and selects the name of its first column. */
export function insertTable(text: string, selection: TextRange, column: string): TextEdit {
  const to = tableEnd(text, selection.to) ?? imageEnd(text, selection.to)
  const before = lineBreaks(text.slice(0, to), 2)
  const name = `${column} 1`
  const insert = `${before}| ${name} | ${column} 2 |\n|---|---|\n|  |  |\n\n`
  const from = before.length + '| '.length
  return { from: to, to, insert, select: { from, to: from + name.length } }
}

/** Inserts an image on its own line after the selection, and puts the caret in its empty description. */
export function insertImage(text: string, selection: TextRange, url: string): TextEdit {
  const belowTable = tableEnd(text, selection.to)
  const to = belowTable ?? imageEnd(text, selection.to)
  const start = `${lineBreaks(text.slice(0, to), belowTable === undefined ? 1 : 2)}![`
  const after = text[to] === '\n' ? '' : '\n'
  return { from: to, to, insert: `${start}](${url})${after}`, select: { from: start.length, to: start.length } }
}

/** The end of the table that contains the position, if there is one. */
function tableEnd(text: string, at: number): number | undefined {
  const rows = matchAround(text, at, /^[^|\n]*\|.*(?:\n[^|\n]*\|.*)+/gm)
  return rows && /^[ |:]*-[ |:-]*$/m.test(rows[0]) ? rows.index + rows[0].length : undefined
}

/** The end of the image that contains the position, or else the position. */
function imageEnd(text: string, at: number): number {
  const image = matchAround(text, at, /!\[[^\]\n]*\]\([^)\n]*\)/g)
  return image && image.index < at ? image.index + image[0].length : at
}

function matchAround(text: string, at: number, pattern: RegExp) {
  return [...text.matchAll(pattern)].find(match => match.index <= at && at <= match.index + match[0].length)
}

/** The line breaks that are missing for `text` to end with `count` of them. */
function lineBreaks(text: string, count: number): string {
  const present = text.slice(-count).match(/\n*$/)?.[0].length ?? 0
  return text ? '\n'.repeat(count - present) : ''
}
