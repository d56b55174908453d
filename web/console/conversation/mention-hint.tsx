import type { Person } from '../../api/types.ts'
import { useWords } from '../../ui/console-words.ts'
import { truncate } from '../../ui/text.ts'
import { findMentions } from './mentions.ts'

/** Shows who will be notified of the note that is being written, and which names match nobody. */
export function MentionHint({ text, people }: { text: string; people: readonly Person[] }) {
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
