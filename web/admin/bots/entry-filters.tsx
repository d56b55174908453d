import { SelectField, TextField } from '../components/form.tsx'
import { useWords } from '../words.ts'
import type { EntryPage } from './types.ts'
import type { useEntrySearch } from './use-entry-search.ts'
import { visibilityOptions } from './visibility-field.tsx'

interface Props {
  search: ReturnType<typeof useEntrySearch>
  choices: Pick<EntryPage, 'categories' | 'sources' | 'pages'>
}

/** The chosen value stays in a list after its last entry has left it. */
const withChosen = (values: readonly string[], chosen: string) => [...new Set([...values, chosen])].filter(Boolean)

function pathOf(address: string): string {
  const path = address.replace(/^https?:\/\/[^/]+/, '')
  try {
    return decodeURI(path)
  } catch {
    return path
  }
}

export function EntryFilters({ search, choices }: Props) {
  const t = useWords()
  const { category = '', visibility = '', source = '', page = '' } = search.filter
  const names = withChosen(choices.categories, category)
  const sources = withChosen(choices.sources, source)
  const pages = withChosen(choices.pages, page)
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
      {sources.length > 0 && (
        <SelectField
          label={t('knowledge.filter_source')}
          value={source}
          options={[['', t('knowledge.all_sources')], ...sources.map(name => [name, name] as const)]}
          onPick={next => search.changeFilter({ source: next, page: '' })}
        />
      )}
      {source && (
        <SelectField
          label={t('knowledge.filter_page')}
          value={page}
          options={[['', t('knowledge.all_pages')], ...pages.map(address => [address, pathOf(address)] as const)]}
          onPick={next => search.changeFilter({ page: next })}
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
