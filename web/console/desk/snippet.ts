// Removes the Markdown marks from the excerpt of a search hit, and keeps its highlights.
import type { HitView } from '../../api/types.ts'
import { closeOpenMarks, toPlainText } from '../../ui/markdown-parser.ts'

type Snippet = HitView['snippet']

/** The server puts this where it truncates a message. */
const ELLIPSIS = '…'
/** An email's headers are indexed as its subject, followed by one line for each name and address. */
const HEADERS = /^.*(\n.* \S+@\S+)+(\n\S+@\S+|\n.*…|\n)?$/

export function plainSnippet({ by, snippet }: Pick<HitView, 'by' | 'snippet'>): Snippet {
  if (HEADERS.test(snippet.map(part => part.text).join(''))) snippet = matchingLines(snippet)
  // Visitors' messages are shown as they were typed.
  if (by === 'visitor') return snippet
  // Hits do not distinguish bots from other system authors.
  const text = stripMarks(snippet.map(part => part.text).join(''), by !== 'system')
  const parts: Snippet[number][] = []
  let end = 0
  for (const [index, part] of snippet.entries()) {
    if (!part.found) continue
    // The same letters can occur earlier inside another word, which is not a match.
    const skipped = (snippet[index - 1]?.text ?? '').split(part.text).length - 1
    let start = text.indexOf(part.text, end)
    for (let n = 0; n < skipped && start >= 0; n++) start = text.indexOf(part.text, start + part.text.length)
    if (start < 0) continue
    parts.push({ text: text.slice(end, start), found: false }, part)
    end = start + part.text.length
  }
  return [...parts, { text: text.slice(end), found: false }].filter(part => part.text)
}

/** Keeps the lines that have a match which no earlier line has, or else the first line. */
function matchingLines(snippet: Snippet): Snippet {
  const lines: Snippet[number][][] = [[]]
  for (const { text, found } of snippet)
    for (const [at, piece] of text.split('\n').entries()) {
      if (at > 0) lines.push([])
      const shown = at > 0 ? piece.trimStart() : piece
      if (shown) lines.at(-1)?.push({ text: shown, found })
    }
  const matches = new Set<string>()
  const kept = lines.filter(line => {
    const { size } = matches
    for (const { text, found } of line) if (found) matches.add(text.toLowerCase())
    return matches.size > size
  })
  if (kept.length === 0) return lines[0] ?? []
  return kept.flatMap((line, at) => (at > 0 ? [{ text: ' · ', found: false }, ...line] : line))
}

function stripMarks(excerpt: string, isTyped: boolean): string {
  const isEndCut = excerpt.endsWith(ELLIPSIS)
  const plain = toPlainText(isEndCut ? closeOpenMarks(excerpt.slice(0, -1)) + ELLIPSIS : excerpt, isTyped)
  if (!isEndCut && !excerpt.startsWith(ELLIPSIS)) return plain
  // Truncation can leave a Markdown mark unpaired, and the parser keeps such a mark in the text.
  return plain.replace(/\*\*|`/g, '').replace(/\]\((?=https?:|mailto:|tel:)/, ' (')
}
