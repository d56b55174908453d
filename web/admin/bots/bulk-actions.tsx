import { useRef, useState } from 'preact/hooks'
import { ErrorMessage, SaveIndicator } from '../components/feedback.tsx'
import { Sheet } from '../components/sheet.tsx'
import { useAction, useSite } from '../site/use-site.ts'
import { useWords } from '../words.ts'
import { CategoryField } from './category-field.tsx'
import { changeEntries, type EntryChange, type Skipped } from './change-entries.ts'
import type { EntryPage } from './types.ts'
import type { Visibility } from './visibility.ts'
import { VisibilityField } from './visibility-field.tsx'

interface Props {
  page: EntryPage
  selected: ReadonlySet<string>
  onSelect: (names: Iterable<string>) => void
  /** Returns the names of the matching entries on all pages. */
  loadAll: () => Promise<string[]>
}

/** Selects entries, and changes all of them at once. After a failure they stay selected for a retry. */
export function BulkActions({ page, selected, onSelect, loadAll }: Props) {
  const t = useWords()
  const site = useSite()
  const { act, problem, state } = useAction()
  const loading = useAction()
  const [category, setCategory] = useState<string | null>(null)
  const [visibility, setVisibility] = useState<Visibility | null>(null)
  const [{ missing, flows }, setSkipped] = useState<Skipped>({ missing: 0, flows: 0 })
  const box = useRef<HTMLInputElement>(null)
  const names = page.entries.map(entry => entry.name)
  const hasPage = names.every(name => selected.has(name))
  const n = selected.size
  const skipped = [
    missing && t('knowledge.missing', { n: missing }),
    flows && t('knowledge.flows_skipped', { n: flows }),
  ]
  const select = (next: Iterable<string>) => {
    onSelect(next)
    // The clicked button disappears.
    box.current?.focus()
  }
  const apply = async (change: EntryChange) => {
    setSkipped(await changeEntries(site, [...selected], change))
    select([])
  }
  const button = (label: string, change: EntryChange, question?: { title: string; text: string }) => {
    const run = async () => {
      if (!question || (await site.confirm({ ...question, confirmLabel: label, cancelLabel: t('cancel') })))
        await act(() => apply(change))
    }
    return (
      <button type="button" class="btn small" aria-disabled={state === 'busy'} onClick={() => void run()}>
        {label}
      </button>
    )
  }
  return (
    <div class="bulk-actions">
      <p>
        <label>
          <input
            ref={box}
            type="checkbox"
            checked={hasPage}
            onChange={() =>
              onSelect(hasPage ? [...selected].filter(name => !names.includes(name)) : [...selected, ...names])
            }
          />
          {t('knowledge.select_page')}
        </label>
        <span class="muted numeric" aria-live="polite">
          {n > 0 ? t('knowledge.selected', { n }) : skipped.filter(Boolean).join(' ')}
        </span>
        {n > 0 && n < page.total && (
          <button
            type="button"
            class="btn ghost small"
            onClick={() => void loading.act(async () => select(await loadAll()))}
          >
            {t('knowledge.select_all', { n: page.total })}
          </button>
        )}
        {n > 0 ? (
          <button type="button" class="btn ghost small" onClick={() => select([])}>
            {t('knowledge.clear_selection')}
          </button>
        ) : (
          <SaveIndicator state={state} />
        )}
      </p>
      {n > 0 && (
        <p>
          <button type="button" class="btn small" onClick={() => setVisibility('agents')}>
            {t('knowledge.set_visibility')}
          </button>
          <button type="button" class="btn small" onClick={() => setCategory('')}>
            {t('knowledge.set_category')}
          </button>
          {button(t('knowledge.turn_on'), { on: true })}
          {button(t('knowledge.turn_off'), { on: false })}
          {button(
            t('action.remove'),
            { delete: true },
            { title: t('knowledge.remove_many', { n }), text: t('knowledge.remove_many_warning') },
          )}
        </p>
      )}
      <ErrorMessage problem={problem ?? loading.problem} />
      {visibility && (
        <Sheet
          title={t('knowledge.set_visibility')}
          onClose={() => setVisibility(null)}
          save={() => apply({ visibility })}
        >
          <p>{t('knowledge.selected', { n })}</p>
          <VisibilityField value={visibility} onPick={setVisibility} />
        </Sheet>
      )}
      {category !== null && (
        <Sheet
          title={t('knowledge.set_category')}
          onClose={() => setCategory(null)}
          save={() => apply({ category: category.trim() })}
        >
          <CategoryField value={category} onText={setCategory} />
        </Sheet>
      )}
    </div>
  )
}
