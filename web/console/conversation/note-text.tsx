import type { Person } from '../../api/types.ts'
import { RichText } from '../../ui/rich-text.tsx'
import { byLength } from './suggest.ts'

/** A note, with the colleagues who were told of it underlined. */
export function NoteText(props: { text: string; people: readonly Person[]; mentions: readonly string[] }) {
  const mentioned = props.people.filter(({ agent }) => props.mentions.includes(agent))
  const names = mentioned.sort(byLength).map(({ name }) => `@${name}`)
  return (
    <div class="note-text" dir="auto">
      {splitByNames(props.text, names).map((part, at) =>
        names.includes(part) ? (
          <span key={at} class="at-name">
            {part}
          </span>
        ) : (
          <RichText key={at} text={part} />
        ),
      )}
    </div>
  )
}

/** The text in pieces, of which some are one of `names`. */
export function splitByNames(text: string, names: readonly string[]): string[] {
  const pieces: string[] = []
  let from = 0
  for (let at = 0; at < text.length; at++) {
    const name = text[at] === '@' && names.find(each => text.startsWith(each, at))
    if (!name) continue
    if (at > from) pieces.push(text.slice(from, at))
    pieces.push(name)
    from = at + name.length
    at = from - 1
  }
  if (from < text.length) pieces.push(text.slice(from))
  return pieces
}
