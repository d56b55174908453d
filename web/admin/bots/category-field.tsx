import { useId } from 'preact/hooks'
import { TextField } from '../components/form.tsx'
import { useResource } from '../site/use-site.ts'
import { useWords } from '../words.ts'
import { pagePath } from './entry.ts'
import type { EntryPage } from './types.ts'

const CATEGORY_BYTES_MAX = 100

/** Suggests the categories in use, and accepts a new one. */
export function CategoryField({ value, onText }: { value: string; onText: (text: string) => void }) {
  const t = useWords()
  const id = useId()
  const categories = useResource<EntryPage>(pagePath(1)).value?.categories ?? []
  return (
    <>
      <TextField
        label={t('knowledge.category')}
        hint={t('knowledge.category_hint')}
        maxBytes={CATEGORY_BYTES_MAX}
        list={id}
        value={value}
        onText={onText}
      />
      <datalist id={id}>
        {categories.map(category => (
          <option key={category} value={category} />
        ))}
      </datalist>
    </>
  )
}
