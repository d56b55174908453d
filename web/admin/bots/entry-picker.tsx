import { bubble } from '../../ui/action-icons.ts'
import { search } from '../../ui/console-icons.ts'
import { Picker } from '../../ui/picker.tsx'
import { ErrorMessage } from '../components/feedback.tsx'
import { useWords } from '../words.ts'
import { useEntrySearch } from './use-entry-search.ts'

const OPTIONS_MAX = 8

interface Props {
  /** Offered first, until the admin searches. */
  closest: string | null
  onPick: (name: string) => void
  onClose: () => void
}

export function EntryPicker({ closest, onPick, onClose }: Props) {
  const t = useWords()
  const { text, setText, resource } = useEntrySearch(OPTIONS_MAX)
  const first = closest === null || text.trim() ? [] : [closest]
  const found = (resource.value?.page.entries ?? []).map(({ name }) => name).filter(name => !first.includes(name))
  // Keys use the index because they become element IDs, and Chinese titles would all produce the same ID.
  const options = (names: string[], group: string, isStale = false) =>
    names.map((name, index) => ({
      key: `${group}-${index}`,
      text: name,
      icon: bubble,
      isStale,
      pick: () => onPick(name),
    }))
  return (
    <Picker
      label={t('review.search')}
      icon={search}
      groups={[
        { title: t('review.closest'), options: options(first, 'closest') },
        {
          title: t('bot_test.step_knowledge'),
          options: options(found, 'found', resource.value?.query !== text.trim()),
        },
      ]}
      query={text}
      onQuery={setText}
      onPick={option => {
        onClose()
        option.pick()
      }}
      onClose={onClose}
    >
      {resource.value && first.length + found.length === 0 && (
        <p class="picker-footer muted">{t('empty.no_results')}</p>
      )}
      <ErrorMessage problem={resource.problem} />
    </Picker>
  )
}
