import { SelectField, TextField } from '../components/form.tsx'
import { useWords } from '../words.ts'
import type { useEntrySearch } from './use-entry-search.ts'
import { visibilityOptions } from './visibility-field.tsx'

interface Props {
  search: ReturnType<typeof useEntrySearch>
  categories: readonly string[]
}

export function EntryFilters({ search, categories }: Props) {
  const t = useWords()
  const { category = '', visibility = '' } = search.filter
  // The chosen category stays in the list after its last entry has left it.
  const names = [...new Set([...categories, category])].filter(Boolean)
  return (
    <div class="entry-filters">
      <TextField label={t('action.search')} type="search" maxLength={100} value={search.text} onText={search.setText} />
      {names.length > 0 && (
        <SelectField
          label={t('knowledge.category')}
          value={category}
          options={[['', t('knowledge.all_categories')], ...names.map(name => [name, name] as const)]}
          onPick={next => search.changeFilter({ category: next })}
        />
      )}
      <SelectField
        label={t('knowledge.visibility')}
        value={visibility}
        options={[['', t('knowledge.any_visibility')], ...visibilityOptions(t)]}
        onPick={next => search.changeFilter({ visibility: next })}
      />
    </div>
  )
}
