import type { Person } from '../../api/types.ts'
import { useWords } from '../../ui/console-words.ts'
import { Markdown } from '../../ui/markdown.tsx'
import { truncate } from '../../ui/text.ts'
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

/** Shows who will be notified of the note that is being written, and which names match nobody. */
export function MentionHint({ text, people }: Omit<NoteTextProps, 'mentions'>) {
  const t = useWords()
  const mentions = findMentions(text, people)
  const list = (names: string[]) => truncate([...new Set(names)].join(t('composer.list_separator')), 200)
  const known = list(mentions.flatMap(({ person }) => person?.name ?? []))
  const unknown = list(mentions.flatMap(({ from, to, person }) => (person ? [] : text.slice(from, to))))
  return (
    <p class="hint mention-hint" role="status">
      {known && <span>{t('composer.notifies', { names: known })}</span>}
      {unknown && <b>{t('composer.no_teammate', { names: unknown })}</b>}
    </p>
  )
}
