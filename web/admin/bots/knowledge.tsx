import { useEffect, useState } from 'preact/hooks'
import { pen } from '../../ui/action-icons.ts'
import { plus, trash } from '../../ui/console-icons.ts'
import { Icon } from '../../ui/icon.tsx'
import { saveFile } from '../../ui/save-file.ts'
import { HelpCenterLink } from '../appearance/help-center-link.tsx'
import type { AppearanceSettings } from '../appearance/settings.ts'
import { ErrorMessage } from '../components/feedback.tsx'
import { AsyncContent, EmptyState, PageActions } from '../components/section.tsx'
import { useAction, useResource, useSite } from '../site/use-site.ts'
import { useWords } from '../words.ts'
import './bots.css'
import { BulkActions } from './bulk-actions.tsx'
import { allEntries, entryPath, exportEntries, NEW_ENTRY, plainText } from './entry.ts'
import { EntryFilters } from './entry-filters.tsx'
import { KNOWLEDGE_HASH, linkedEntry } from './entry-link.tsx'
import { EntrySheet } from './entry-sheet.tsx'
import { KnowledgeImport } from './knowledge-import.tsx'
import { RemoveSamples } from './remove-samples.tsx'
import { SimilarEntries } from './similar-entries.tsx'
import type { Bots, Entry, EntryPage, SavedEntry } from './types.ts'
import { useEntrySearch } from './use-entry-search.ts'
import { visibilityOf } from './visibility.ts'
import { VisibilityTag } from './visibility-field.tsx'

const PAGE_SIZE = 50

/** The questions and answers of the site's bots. */
export function Knowledge() {
  const t = useWords()
  const site = useSite()
  const search = useEntrySearch(PAGE_SIZE)
  const hasNoBot = useResource<Bots>('bots').value?.bots.length === 0
  const [opened, open] = useState<Entry | null>(null)
  const [saved, setSaved] = useState<SavedEntry | null>(null)
  const [isImporting, setImporting] = useState(false)
  const appearance = useResource<AppearanceSettings>('appearance').value
  const [selected, setSelected] = useState<ReadonlySet<string>>(new Set())
  const select = (names: Iterable<string>) => setSelected(new Set(names))
  const toggle = (name: string) =>
    select(selected.has(name) ? [...selected].filter(each => each !== name) : [...selected, name])
  const loadNames = async () => (await allEntries(site.api, search.query, search.filter)).map(entry => entry.name)
  // An action must not change entries that the filter hides.
  useEffect(() => select([]), [search.query, search.filter])
  const { act, problem } = useAction()
  const download = useAction()
  useEffect(() => {
    const openLinkedEntry = () => {
      const name = linkedEntry(location.hash)
      if (name === null) return
      // Remove the entry's name from the URL, so that the same link works a second time.
      history.replaceState(null, '', KNOWLEDGE_HASH)
      if (site.unsaved.size === 0) void act(async () => open(await site.api.get<Entry>(entryPath(name))))
    }
    openLinkedEntry()
    addEventListener('hashchange', openLinkedEntry)
    return () => removeEventListener('hashchange', openLinkedEntry)
  }, [])
  const remove = async ({ name }: Entry) => {
    const question = {
      title: t('confirm.remove', { name }),
      text: t('knowledge.remove_warning'),
      confirmLabel: t('action.remove'),
      cancelLabel: t('cancel'),
    }
    if ((await site.confirm(question)) && (await act(() => site.write('DELETE', entryPath(name))))) setSaved(null)
  }
  const save = async () => saveFile('knowledge-base.json', await exportEntries(site.api), 'application/json')
  const shown = search.resource.value
  const isEmpty = shown?.page.total === 0 && !shown.isFiltered
  return (
    <>
      <PageActions>
        {!isEmpty && (
          <>
            {appearance?.help_center && <HelpCenterLink />}
            <button type="button" class="btn small" onClick={() => setImporting(true)}>
              {t('csv.import')}
            </button>
            <button
              type="button"
              class="btn small"
              aria-disabled={download.state === 'busy'}
              onClick={() => void download.act(save)}
            >
              {t('knowledge.export')}
            </button>
            <button type="button" class="btn primary small" onClick={() => open(NEW_ENTRY)}>
              <Icon path={plus} size={14} />
              {t('knowledge.new')}
            </button>
          </>
        )}
      </PageActions>
      <p class="description">{t('knowledge.description')}</p>
      <ErrorMessage problem={problem ?? download.problem} />
      <SimilarEntries saved={saved} />
      <RemoveSamples />
      {hasNoBot && shown && !isEmpty && (
        <p class="next-step">
          {t('knowledge.no_bot')}
          <a class="btn small" href="#bots">
            {t('bot_setup.bot')}
          </a>
        </p>
      )}
      {appearance && !appearance.help_center && shown?.page.entries.some(entry => entry.public) && (
        <p class="next-step">
          {t('help_center.off')}
          <a class="btn small" href="#appearance">
            {t('nav.widget')}
          </a>
        </p>
      )}
      <AsyncContent path={search.path} resource={search.resource}>
        {({ page, offset }) =>
          isEmpty ? (
            <EmptyState title={t('knowledge.empty')} text={t('knowledge.empty_description')}>
              <p class="button-row">
                <button type="button" class="btn primary" onClick={() => setImporting(true)}>
                  {t('csv.import')}
                </button>
                <a class="btn" href="#bots/sources">
                  {t('sources.new')}
                </a>
                <button type="button" class="btn" onClick={() => open(NEW_ENTRY)}>
                  {t('knowledge.new')}
                </button>
              </p>
            </EmptyState>
          ) : (
            <>
              <EntryFilters search={search} choices={page} />
              {page.entries.length === 0 ? (
                <EmptyState title={t('empty.no_results')} />
              ) : (
                <>
                  <BulkActions page={page} selected={selected} onSelect={select} loadAll={loadNames} />
                  <Pager page={page} offset={offset} previous={search.previous} next={search.next} />
                  <ul class="rows">
                    {page.entries.map(entry => (
                      <EntryRow
                        key={entry.name}
                        entry={entry}
                        isSelected={selected.has(entry.name)}
                        onToggle={() => toggle(entry.name)}
                        onEdit={() => open(entry)}
                        onRemove={() => void remove(entry)}
                      />
                    ))}
                  </ul>
                </>
              )}
            </>
          )
        }
      </AsyncContent>
      {opened && (
        <EntrySheet
          key={opened.name}
          entry={opened}
          isNew={opened === NEW_ENTRY}
          onSaved={setSaved}
          onClose={() => open(null)}
        />
      )}
      {isImporting && <KnowledgeImport onClose={() => setImporting(false)} />}
    </>
  )
}

interface PagerProps {
  page: EntryPage
  offset: number
  previous: (() => void) | null
  next: (() => void) | null
}

function Pager({ page, offset, previous, next }: PagerProps) {
  const t = useWords()
  const hasPages = offset > 0 || page.next !== null
  return (
    <p class="pager">
      <span class="muted numeric spacer" role="status">
        {hasPages
          ? t('knowledge.range', { from: offset + 1, to: offset + page.entries.length, total: page.total })
          : t('knowledge.count', { n: page.entries.length })}
      </span>
      {hasPages && (
        <>
          <button type="button" class="btn small" aria-disabled={!previous} onClick={() => previous?.()}>
            {t('knowledge.previous')}
          </button>
          <button type="button" class="btn small" aria-disabled={!next} onClick={() => next?.()}>
            {t('knowledge.next')}
          </button>
        </>
      )}
    </p>
  )
}

function EntryRow({
  entry,
  isSelected,
  onToggle,
  onEdit,
  onRemove,
}: {
  entry: EntryPage['entries'][number]
  isSelected: boolean
  onToggle: () => void
  onEdit: () => void
  onRemove: () => void
}) {
  const t = useWords()
  const { name, questions, answer, answered, handed_off, helped, not_helped } = entry
  return (
    <li>
      <label class="entry-selection">
        <input type="checkbox" aria-label={t('knowledge.select', { name })} checked={isSelected} onChange={onToggle} />
      </label>
      <div class="entry-row">
        <b dir="auto">{name}</b> {!entry.on && <span class="tag warn">{t('knowledge.disabled')}</span>}{' '}
        <VisibilityTag visibility={visibilityOf(entry)} />{' '}
        {entry.category && (
          <span class="tag entry-category" dir="auto">
            {entry.category}
          </span>
        )}{' '}
        <span class="tag numeric">
          {questions.length > 0 || entry.agents_only
            ? t('knowledge.phrasings_count', { n: questions.length })
            : t('knowledge.llm_only')}
        </span>
        {entry.source?.name && (
          <>
            {' '}
            <span class="tag" title={entry.source.page}>
              {t(entry.source.gone ? 'sources.gone_from' : 'sources.from', { name: entry.source.name })}
            </span>
          </>
        )}
        <span class="truncate" dir="auto">
          {plainText(answer)}
        </span>
      </div>
      {answered + handed_off > 0 && (
        <span class="muted numeric entry-counts">
          {t('knowledge.stats', { n: answered, handed_off })}
          {helped + not_helped > 0 && t('knowledge.feedback', { helped, not_helped })}
        </span>
      )}
      <span class="actions">
        <button type="button" class="icon-button small" aria-label={t('action.edit_named', { name })} onClick={onEdit}>
          <Icon path={pen} size={16} />
        </button>
        <button
          type="button"
          class="icon-button small"
          aria-label={t('action.remove_named', { name })}
          onClick={onRemove}
        >
          <Icon path={trash} size={16} />
        </button>
      </span>
    </li>
  )
}
