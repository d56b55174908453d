import { useEffect } from 'preact/hooks'
import { Alert } from '../../ui/alert.tsx'
import { timeFormats } from '../../ui/times.ts'
import { EditableList } from '../components/editable-list.tsx'
import { ErrorMessage } from '../components/feedback.tsx'
import { EmptyState } from '../components/section.tsx'
import { useAction, useResource, useSite } from '../site/use-site.ts'
import { useWords } from '../words.ts'
import './bots.css'
import { KNOWLEDGE_HASH } from './entry-link.tsx'
import { Warnings } from './import-preview.tsx'
import { SOURCES_PATH, SourceSheet, sourcePath } from './source-sheet.tsx'
import type { Source, Sources as SourceList } from './types.ts'
import { VisibilityTag } from './visibility-field.tsx'

const POLL_MS = 2_000

/** The websites and documents that the knowledge base follows. */
export function Sources() {
  const t = useWords()
  const site = useSite()
  const isRunning = useResource<SourceList>(SOURCES_PATH).value?.sources.some(source => source.running)
  useEffect(() => {
    if (!isRunning) return
    const timer = setInterval(() => void site.load(SOURCES_PATH), POLL_MS)
    return () => {
      clearInterval(timer)
      void site.refresh(['knowledge'])
    }
  }, [isRunning])
  return (
    <EditableList<SourceList, Source>
      description="sources.description"
      addLabel="sources.new"
      path={SOURCES_PATH}
      rows={list => list.sources}
      nameOf={({ name }) => name}
      pathOf={({ name }) => sourcePath(name)}
      removeWarning="sources.remove_warning"
      empty={add => (
        <EmptyState title={t('sources.empty')} text={t('sources.empty_description')}>
          <button type="button" class="btn primary" onClick={add}>
            {t('sources.new')}
          </button>
        </EmptyState>
      )}
      renderRow={source => <SourceRow source={source} />}
      // Polling replaces the rows, so the list cannot tell which one is open.
      edit={(source, onClose, all) => <SourceSheet source={source} all={all} onClose={onClose} />}
    />
  )
}

function SourceRow({ source: { name, url, on, running, run, visibility = 'bots' } }: { source: Source }) {
  const t = useWords()
  const site = useSite()
  const { act, problem, state } = useAction()
  const refresh = (query = '') => void act(() => site.write('PUT', sourcePath(name) + query, {}))
  const result = !running && run?.finished_ms ? { ...run, at: run.finished_ms } : null
  const status = () => {
    const isReading = run && run.finished_ms === null && run.pages > 0
    if (running)
      return isReading ? t('sources.reading', { read: run.pages_read, total: run.pages }) : t('sources.starting')
    if (!result) return null
    const { at, pages_read: read, pages: total, added, changed, turned_off: off } = result
    const { day, clock } = timeFormats(t.locale)
    return t('sources.result', { day: day(at), time: clock(at), read, total, added, changed, off })
  }
  return (
    <div class="llm-row">
      <p>
        <b>{name}</b> {!on && <span class="tag warn">{t('knowledge.disabled')}</span>}{' '}
        <VisibilityTag visibility={visibility} />{' '}
        {result && result.errors.length > 0 && (
          <span class="tag danger">{t(result.pages_read > 0 ? 'sources.partly_read' : 'sources.failed')}</span>
        )}
      </p>
      <span class="truncate">{url}</span>
      <p role="status" class="muted numeric">
        {status()}
      </p>
      <Alert text={result?.removals_held ? t('sources.removals_held', { n: result.removals_held }) : null} />
      {result && result.errors.length + result.warnings.length > 0 && (
        <Warnings warnings={[...result.errors, ...result.warnings]} />
      )}
      <p class="button-row">
        {on && (
          <button
            type="button"
            class="btn small"
            aria-disabled={running || state === 'busy'}
            onClick={() => running || refresh()}
          >
            {t('sources.refresh')}
          </button>
        )}
        {on && result !== null && result.removals_held > 0 && (
          <button type="button" class="btn small" onClick={() => refresh('?accept_removals=true')}>
            {t('sources.accept_removals')}
          </button>
        )}
        <a class="btn small" href={KNOWLEDGE_HASH}>
          {t('sources.review')}
        </a>
      </p>
      <ErrorMessage problem={problem} />
    </div>
  )
}
