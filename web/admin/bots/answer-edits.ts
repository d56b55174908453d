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
export function insertTable(text: string, { to }: TextRange, column: string): TextEdit {
  const before = lineBreaks(text.slice(0, to), 2)
  const name = `${column} 1`
  const insert = `${before}| ${name} | ${column} 2 |\n|---|---|\n|  |  |\n\n`
  const from = before.length + '| '.length
  return { from: to, to, insert, select: { from, to: from + name.length } }
}

/** Inserts an image on its own line after the selection. Its description is the file's name. */
export function insertImage(text: string, { to }: TextRange, fileName: string, url: string): TextEdit {
  const description = fileName.replace(/\.\w+$/, '').replace(/[\s_[\]\\`*<|]+/g, ' ')
  const after = text[to] === '\n' ? '' : '\n'
  return { from: to, to, insert: `${lineBreaks(text.slice(0, to), 1)}![${description.trim()}](${url})${after}` }
}

/** The line breaks that are missing for `text` to end with `count` of them. */
function lineBreaks(text: string, count: number): string {
  const present = text.slice(-count).match(/\n*$/)?.[0].length ?? 0
  return text ? '\n'.repeat(count - present) : ''
}
