// The composer's formatting commands. Each turns the text and its selection into one edit, and undoes itself when
// repeated.
import type { ConsoleKey } from '../console-words.ts'
import { hasCommandKey } from '../keys.ts'

export interface TextRange {
  from: number
  to: number
}

/** Replaces a range of the text. `select` is relative to the inserted text; by default the caret goes to its end. */
export interface TextEdit extends TextRange {
  insert: string
  select?: TextRange
}

export interface Format {
  label: ConsoleKey
  icon: string
  /** The shortcut, in the format of `keyLabels`. */
  keys: string
  apply(text: string, selection: TextRange): TextEdit
}

const LIST_MARKER = /^(?:[-*]|(\d{1,9})\.) /

export const FORMATS: readonly Format[] = [
  {
    label: 'format.bold',
    icon: 'M6 4h4.6a2.9 2.9 0 0 1 0 5.8H6ZM6 9.8h5.4a3.1 3.1 0 0 1 0 6.2H6Z',
    keys: 'ctrl b',
    apply: (text, range) => (isMultiline(text, range) ? boldLines(text, range) : wrap(text, range, '**')),
  },
  {
    label: 'format.bullets',
    icon: 'M8 5.4h8.6M8 10h8.6M8 14.6h8.6M3.6 5.4h.6M3.6 10h.6M3.6 14.6h.6',
    keys: 'ctrl shift 8',
    apply: (text, range) => list(text, range, () => '- '),
  },
  {
    label: 'format.numbers',
    icon: 'M9 5.4h7.6M9 10h7.6M9 14.6h7.6M3.4 4.6l1.3-.8v4.4M3.2 12.4c.7-1.3 2.8-.7 2.4.7L3.2 16.2h2.8',
    keys: 'ctrl shift 7',
    apply: (text, range) => list(text, range, at => `${at + 1}. `),
  },
  {
    label: 'format.link',
    icon: 'M8.6 11.4a3 3 0 0 0 4.3 0l2.8-2.8a3 3 0 0 0-4.3-4.3l-.9.9M11.4 8.6a3 3 0 0 0-4.3 0l-2.8 2.8a3 3 0 0 0 4.3 4.3l.9-.9',
    keys: 'ctrl k',
    apply: link,
  },
  {
    label: 'format.code',
    icon: 'M7 6l-4 4 4 4M13 6l4 4-4 4',
    keys: 'ctrl e',
    apply: (text, range) => (isMultiline(text, range) ? codeBlock(text, range) : wrap(text, range, '`')),
  },
]

/** Returns the format for a shortcut. Without a selection, Ctrl+K opens the command palette instead. */
export function formatForKey(event: KeyboardEvent, { from, to }: TextRange): Format | undefined {
  if (!hasCommandKey(event)) return undefined
  // With Shift, `key` is the symbol above the digit, which depends on the layout.
  const keys = event.shiftKey ? `ctrl shift ${event.code.replace('Digit', '')}` : `ctrl ${event.key.toLowerCase()}`
  return keys === 'ctrl k' && from === to ? undefined : FORMATS.find(format => format.keys === keys)
}

/** A line break in a list starts the next item, or ends the list if the item is empty. */
export function continueList(text: string, range: TextRange): TextEdit | null {
  const line = wholeLines(text, { from: range.from, to: range.from })
  const [marker, number] = LIST_MARKER.exec(text.slice(line.from, range.from)) ?? []
  if (!marker) return null
  if (line.from + marker.length === line.to) return { ...line, insert: '' }
  return { ...range, insert: `\n${number ? `${Number(number) + 1}. ` : marker}` }
}

function wrap(text: string, range: TextRange, mark: string): TextEdit {
  // At the end of the marked text, the caret moves past the closing mark, so that the agent can keep typing.
  const isAtEnd =
    range.from === range.to && text.startsWith(mark, range.to) && /[^\s*`]/.test(text.charAt(range.to - 1))
  if (isAtEnd) return { from: range.to, to: range.to + mark.length, insert: mark }
  const { from, to } = wholeWords(text, range)
  const inner = text.slice(from, to)
  const { length } = mark
  if (text.endsWith(mark, from) && text.startsWith(mark, to)) return selected(from - length, to + length, inner)
  if (inner.length > 2 * length && inner.startsWith(mark) && inner.endsWith(mark))
    return selected(from, to, inner.slice(length, -length))
  return { from, to, insert: mark + inner + mark, select: { from: length, to: length + inner.length } }
}

/** Bold text cannot span lines, so each line gets its own marks, after its list marker. */
function boldLines(text: string, range: TextRange): TextEdit {
  const { from, to } = wholeLines(text, range)
  const lines = text.slice(from, to).split('\n')
  const contentOf = (line: string) => line.replace(LIST_MARKER, '').trim()
  const isBold = lines.every(line => /^(\*\*.+\*\*)?$/.test(contentOf(line)))
  const toggle = (line: string) => {
    const [marker = ''] = LIST_MARKER.exec(line) ?? []
    const plain = contentOf(line).replaceAll('**', '')
    return marker + (isBold || !plain ? plain : `**${plain}**`)
  }
  return selected(from, to, lines.map(toggle).join('\n'))
}

function list(text: string, range: TextRange, markerAt: (at: number) => string): TextEdit {
  const { from, to } = wholeLines(text, range)
  const all = text.slice(from, to).split('\n')
  const lines = all.length > 1 ? all.filter(line => line.trim()) : all
  const isNumbered = markerAt(0) !== markerAt(1)
  const isList = lines.every(line => LIST_MARKER.test(line) && /^\d/.test(line) === isNumbered)
  const insert = lines.map((line, at) => (isList ? '' : markerAt(at)) + line.trimStart().replace(LIST_MARKER, ''))
  return range.from === range.to ? { from, to, insert: insert.join('\n') } : selected(from, to, insert.join('\n'))
}

/** Selects the part that the agent still has to fill in: the URL, or the label if a URL was selected. */
function link(text: string, range: TextRange): TextEdit {
  const { from, to } = wholeWords(text, range)
  const inner = text.slice(from, to).replaceAll('\n', ' ')
  const isUrl = /^https?:\/\/\S+$/i.test(inner)
  const [label, url] = isUrl ? ['', inner] : [inner, 'https://']
  const select = label ? { from: label.length + 3, to: label.length + 3 + url.length } : { from: 1, to: 1 }
  return { from, to, insert: `[${label}](${url})`, select }
}

function codeBlock(text: string, range: TextRange): TextEdit {
  const { from, to } = wholeLines(text, range)
  const lines = text.slice(from, to)
  return selected(from, to, /^```\n(.*)\n```$/s.exec(lines)?.[1] ?? `\`\`\`\n${lines}\n\`\`\``)
}

const selected = (from: number, to: number, insert: string): TextEdit => ({
  from,
  to,
  insert,
  select: { from: 0, to: insert.length },
})

const isMultiline = (text: string, { from, to }: TextRange) => text.slice(from, to).trim().includes('\n')

/** Markdown marks do not work next to a space or inside a word. A double click often selects a trailing space. */
function wholeWords(text: string, { from, to }: TextRange): TextRange {
  while (from < to && /\s/.test(text.charAt(from))) from++
  while (from < to && /\s/.test(text.charAt(to - 1))) to--
  const isInWord = (at: number) => /^[a-z\d]{2}$/i.test(text.charAt(at - 1) + text.charAt(at))
  while (isInWord(from)) from--
  while (isInWord(to)) to++
  // The caret is at the end of a word, which becomes the selection.
  if (from === to) while (/[a-z\d]/i.test(text.charAt(from - 1))) from--
  return { from, to }
}

function wholeLines(text: string, { from, to }: TextRange): TextRange {
  const end = text.indexOf('\n', to > from ? to - 1 : to)
  return { from: text.slice(0, from).lastIndexOf('\n') + 1, to: end < 0 ? text.length : end }
}
