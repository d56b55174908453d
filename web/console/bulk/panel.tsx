import { Icon } from '../../ui/icon.tsx'
import { close } from '../../ui/icons.ts'
import { visitorName } from '../../ui/names.ts'
import { useStore } from '../../ui/store.ts'
import { BULK_COMMANDS } from '../commands.ts'
import { useDialogWords } from '../dialogs/words.ts'
import { useScreen } from '../use-screen.ts'
import { type BulkAction, type BulkJob, eligibleFor, isRetryable, runnerOf } from './runner.ts'
import { SELECTION_MAX } from './selection.ts'
import './panel.css'

const FAILURES_SHOWN_MAX = 200
const KINDS: Record<string, BulkAction['kind']> = {
  'bulk.resolve': 'resolve',
  'bulk.assign': 'transfer',
  'bulk.snooze': 'snooze',
}

/**
 * Shows the actions for the checked conversations, and the progress of the last action. It is below the list, so that
 * the rows do not move.
 */
export function BulkPanel() {
  const screen = useScreen()
  const { job } = useStore(runnerOf(screen))
  const { sessions } = useStore(screen.selection)
  return (
    <>
      {job && <Progress job={job} />}
      {sessions.size > 0 && !runnerOf(screen).isBusy && <Actions />}
    </>
  )
}

function Actions() {
  const t = useDialogWords()
  const screen = useScreen()
  const { selection } = screen
  const { sessions, all } = useStore(selection)
  const { total } = useStore(screen.lists)
  const commands = BULK_COMMANDS.filter(({ name }) => eligibleFor(screen, KINDS[name] ?? 'label').length > 0)
  const hasMore = sessions.size < Math.min(total, SELECTION_MAX) && all !== 'loading' && all !== 'selected'
  return (
    <section class="bulk" aria-label={t('bulk.title')}>
      <div class="bulk-line">
        <b role="status">{t('bulk.selected', { n: sessions.size })}</b>
        <span class="spacer" />
        {hasMore && (
          <button type="button" class="btn ghost small" onClick={() => void selection.selectAll()}>
            {t('bulk.all')}
          </button>
        )}
        <button type="button" class="icon-button small" aria-label={t('bulk.clear')} onClick={() => selection.clear()}>
          <Icon path={close} size={16} />
        </button>
      </div>
      {all === 'failed' && <p role="alert">{t('bulk.partial')}</p>}
      {sessions.size === SELECTION_MAX && <p>{t('bulk.limit', { n: SELECTION_MAX })}</p>}
      <div class="bulk-actions">
        {commands.map(({ name, label, icon, key, run }) => (
          <button
            type="button"
            key={name}
            class="btn small"
            title={key?.toUpperCase()}
            disabled={all === 'loading'}
            onClick={() => run(screen)}
          >
            <Icon path={icon} size={14} />
            {t(label)}
          </button>
        ))}
      </div>
    </section>
  )
}

function Progress({ job }: { job: BulkJob }) {
  const t = useDialogWords()
  const screen = useScreen()
  const { action, status, total, succeeded, failures } = job
  const processed = succeeded + failures.length
  if (status !== 'ended') {
    return (
      <section class="bulk" aria-label={t('bulk.progress')}>
        <div class="bulk-line">
          <b>{t('bulk.running', { n: processed, all: total })}</b>
          <span class="spacer" />
          <button
            type="button"
            class="btn small"
            disabled={status === 'canceling'}
            onClick={() => runnerOf(screen).cancel()}
          >
            {t('bulk.cancel')}
          </button>
        </div>
        <progress max={total} value={processed} aria-label={t('bulk.progress')} />
      </section>
    )
  }
  return (
    <section class="bulk" aria-label={t('bulk.progress')}>
      <div class="bulk-line">
        <p role="alert">
          <b>{t(`bulk.done_${action.kind}`, { n: succeeded })}</b>
          {failures.length > 0 && ` · ${t('bulk.failed', { n: failures.length })}`}
          {processed < total && ` · ${t('bulk.canceled', { n: total - processed })}`}
        </p>
        <span class="spacer" />
        <button
          type="button"
          class="icon-button small"
          aria-label={t('close')}
          onClick={() => runnerOf(screen).dismiss()}
        >
          <Icon path={close} size={16} />
        </button>
      </div>
      {failures.length > 0 && <Failures failures={failures} />}
    </section>
  )
}

function Failures({ failures }: Pick<BulkJob, 'failures'>) {
  const t = useDialogWords()
  const screen = useScreen()
  return (
    <>
      <ul class="bulk-failures">
        {failures.slice(0, FAILURES_SHOWN_MAX).map(failure => (
          <li key={failure.session}>
            <button type="button" onClick={() => screen.select(failure.session)}>
              <b class="truncate" dir="auto">
                {visitorName(failure, failure.session, t)}
              </b>
              <span>
                {t(`bulk.error_${failure.reason}`)} <span lang="en">{failure.detail}</span>
              </span>
            </button>
          </li>
        ))}
        {failures.length > FAILURES_SHOWN_MAX && <li>{t('bulk.more', { n: failures.length - FAILURES_SHOWN_MAX })}</li>}
      </ul>
      {failures.some(isRetryable) && (
        <button type="button" class="btn small" onClick={() => runnerOf(screen).retryFailed()}>
          {t('bulk.retry')}
        </button>
      )}
    </>
  )
}
