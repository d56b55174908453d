import type { Person } from '../../api/types.ts'
import { Markdown } from '../../ui/markdown.tsx'
import { findMentions } from './mentions.ts'

interface NoteTextProps {
  text: string
  people: readonly Person[]
  /** The teammates who were notified. */
  mentions: readonly string[]
}

/** A note, with its mentions underlined. */
export function NoteText({ text, people, mentions }: NoteTextProps) {
  const decorate = (plain: string) => {
    const found = findMentions(plain, people).filter(({ person }) => person && mentions.includes(person.agent))
    const parts = found.map(({ from, to }, at) => [
      plain.slice(found[at - 1]?.to ?? 0, from),
      <span key={from} class="mention-name">
        {plain.slice(from, to)}
      </span>,
    ])
    return [parts, plain.slice(found.at(-1)?.to ?? 0)]
  }
  return (
    <div class="note-text">
      <Markdown text={text} isTyped {...(mentions.length > 0 && { decorate })} />
    </div>
  )
}
