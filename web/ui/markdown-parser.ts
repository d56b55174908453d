// The Markdown subset of bots and agents. Everything outside the subset, including HTML and images, stays text.
// Invariant: time is linear in the input, and the result matches the Rust renderer on `markdown-cases.json`.

export type Span =
  | string
  | { kind: 'code'; text: string }
  | { kind: 'bold'; spans: Span[] }
  | { kind: 'link'; spans: Span[]; url: string }

export type Block = { kind: 'paragraph' | 'bullets' | 'numbers'; lines: Span[][] } | { kind: 'code'; text: string }

const FENCE = /^\s*`{3,}[^`]*$/
const LIST_MARKER = /^(?:[-*]|(\d{1,9})\.) \s*/
/** An escape, a run of backticks or asterisks, a bracket, or the scheme of a bare URL. */
const MARK = /\\[!-/:-@[-`{-~]|`+|\*+|\[|https?:\/\/|mailto:|tel:/gi
/** The label and the URL both end at the next `[`, which keeps the search linear. */
const LINK = /\[((?:\\.|[^[\]\\])+)\]\(((?:[^\s\p{Cc}()[]|\([^\s\p{Cc}()[]*\))+)\)/uy
/** In typed text, a backslash is never an escape, and the renderer finds bare URLs as it does in plain text. */
const TYPED_MARK = /`+|\*+|\[/g
/** The characters around a mark that is part of ordinary text, as in `2**3`, `` it`s `` or the masked name `张**，`. */
const INSIDE_WORD = /^(?:[a-z\d]{2}|\p{L}[,.;:)，。、；：）])$/iu
const SAFE_URL = /^(?:https?:\/\/|mailto:|tel:)[\p{L}\p{N}+]/iu

/** `isTyped` means that a person typed the text, so backslashes, indentation, blank lines and numbers are kept. */
export function parseMarkdown(text: string, isTyped = false): Block[] {
  const blocks: Block[] = []
  const lines = text.replace(/\r?\n$/, '').split(/\r?\n/)
  let previous = -1
  for (let at = 0; at < lines.length; at++) {
    const line = isTyped ? lines[at]?.trimEnd() : lines[at]?.trim()
    if (!line) continue
    if (FENCE.test(line)) {
      // A block without a closing fence runs to the end, as it does while an answer is streamed.
      const first = ++at
      while (at < lines.length && !FENCE.test(lines[at] ?? '')) at++
      blocks.push({ kind: 'code', text: lines.slice(first, at).join('\n') })
      continue
    }
    const last = blocks.at(-1)
    const [marker = '', number] = LIST_MARKER.exec(line) ?? []
    // A list is always numbered from 1, so a line that starts with another number stays text.
    const next = last?.kind === 'numbers' ? last.lines.length + 1 : 1
    const isNumbered = number !== undefined && (number === String(next) || (!isTyped && next > 1))
    const kind = isNumbered ? 'numbers' : marker && !number ? 'bullets' : 'paragraph'
    const spans = parseLine(kind === 'paragraph' ? line : line.slice(marker.length), true, isTyped)
    const blanks = kind === 'paragraph' ? at - previous - 1 : 0
    previous = at
    if (last?.kind === kind && (isTyped || blanks === 0)) {
      for (let blank = 0; blank < blanks; blank++) last.lines.push([])
      last.lines.push(spans)
    } else blocks.push({ kind, lines: [spans] })
  }
  return blocks
}

/** The text without Markdown marks. Lists keep their markers, and links become `label (address)`. */
export function toPlainText(markdown: string, isTyped = false): string {
  const blockText = (block: Block) => {
    if (block.kind === 'code') return block.text
    const marker = (at: number) => ({ paragraph: '', bullets: '- ', numbers: `${at + 1}. ` })[block.kind]
    return block.lines.map((spans, at) => marker(at) + spans.map(spanText).join('')).join('\n')
  }
  return parseMarkdown(markdown, isTyped).map(blockText).join('\n\n')
}

/** A message's text for quotes and previews. Only bots and agents write Markdown. */
export const plainTextOf = ({ text, bot, from }: { text: string; bot?: object; from?: string }) =>
  bot || from === 'agent' ? toPlainText(text, !bot) : text

/** Converts a bot's Markdown to text for the composer, which has no escapes. */
export const toComposerText = (markdown: string) =>
  markdown.replace(/`[^`]*`|\\([!-/:-@[-`{-~])/g, (code, escaped) => escaped ?? code)

/** Completes or hides the marks that are still open at the end of a streamed text, so that they never show briefly. */
export function closeOpenMarks(partial: string): string {
  if (partial.split('```').length % 2 === 0) return partial
  const lineAt = partial.lastIndexOf('\n') + 1
  const line = partial
    .slice(lineAt)
    .replace(/\[([^[\]]*)(?:\](?:\([^\s()]*)?)?$/, '$1')
    .replace(/(^|[^*])\*$/, '$1')
    .trimEnd()
  const isBoldOpen = line.split('**').length % 2 === 0
  const closed = !isBoldOpen ? line : line.endsWith('**') ? line.slice(0, -2) : `${line}**`
  return partial.slice(0, lineAt) + closed
}

function spanText(span: Span): string {
  if (typeof span === 'string') return span
  if (span.kind === 'code') return span.text
  const text = span.spans.map(spanText).join('')
  if (span.kind === 'bold') return text
  const address = span.url.replace(/^(mailto|tel):/, '')
  return text === span.url || text === address ? text : `${text} (${address})`
}

function parseLine(line: string, hasLinks: boolean, isTyped: boolean): Span[] {
  const spans: Span[] = []
  const marks = new RegExp(isTyped ? TYPED_MARK : MARK)
  /** The index in `spans` of the `**` that is not closed yet. */
  let boldAt = -1
  let end = 0
  for (let match = marks.exec(line); match; match = marks.exec(line)) {
    const { 0: mark, index: at } = match
    spans.push(line.slice(end, at))
    end = at + mark.length
    if (mark === '**' && boldAt >= 0 && line[at - 1]?.trim()) {
      const inner = spans.splice(boldAt).slice(1)
      spans.push({ kind: 'bold', spans: inner })
      boldAt = -1
    } else if (isTyped && mark !== '[' && INSIDE_WORD.test(line.charAt(at - 1) + line.charAt(end))) spans.push(mark)
    else if (mark[0] === '*') {
      if (mark === '**' && line[end]?.trim()) boldAt = spans.length
      spans.push(mark)
    } else if (mark[0] === '\\') spans.push(mark.slice(1))
    else {
      const read = mark[0] === '`' ? readCode : !hasLinks ? null : mark === '[' ? readLink : readBareUrl
      const [span, length] = read?.(line, at, mark, isTyped) ?? [mark, mark.length]
      spans.push(span)
      end = at + length
      marks.lastIndex = end
    }
  }
  spans.push(line.slice(end))
  return spans
}

/** A span and its length in the line, or null if the mark is only text. */
type Parsed = [Span, number] | null

function readCode(line: string, at: number, ticks: string): Parsed {
  const end = line.indexOf('`', at + ticks.length)
  if (end < 0 || !line.startsWith(ticks, end)) return null
  return [{ kind: 'code', text: line.slice(at + ticks.length, end) }, end + ticks.length - at]
}

function readLink(line: string, at: number, _mark: string, isTyped: boolean): Parsed {
  LINK.lastIndex = at
  const [source, label = '', url = ''] = LINK.exec(line) ?? []
  if (!source || !label.trim() || !SAFE_URL.test(url)) return null
  const isImage = !isTyped && line[at - 1] === '!'
  return [isImage ? source : { kind: 'link', spans: parseLine(label, false, isTyped), url }, source.length]
}

/** The URL ends at non-ASCII text, because Chinese has no space after it. */
function readBareUrl(line: string, at: number, scheme: string): Parsed {
  if (/[a-z\d]/i.test(line.charAt(at - 1)) || !SAFE_URL.test(line.slice(at, at + scheme.length + 1))) return null
  let end = at
  for (let depth = 0; end < line.length; end++) {
    const char = line.charAt(end)
    depth += Number('(['.includes(char)) - Number(')]'.includes(char))
    if (depth < 0 || /[^!-~]|[<>"`]/.test(char) || line.startsWith('**', end)) break
  }
  while (".,;:!?'*".includes(line.charAt(end - 1))) end--
  const url = line.slice(at, end)
  return SAFE_URL.test(url) ? [{ kind: 'link', spans: [url], url }, url.length] : null
}
