import type { QuickSearchStatus } from '../desk/quick-search.ts'
import { useDialogWords } from '../dialogs/words.ts'

/** Reports a search that is slow, incomplete or failed, below the palette's options. */
export function SearchNotice({ status, onRetry }: { status: QuickSearchStatus; onRetry: () => void }) {
  const t = useDialogWords()
  const retry = ({ currentTarget }: Event) => {
    // The button is about to disappear, so the focus returns to the search field.
    ;(currentTarget as Element).closest('dialog')?.querySelector('input')?.focus()
    onRetry()
  }
  return (
    <div role="status">
      {status === 'slow' && <p class="banner">{t('outage.search_slow')}</p>}
      {(status === 'partial' || status === 'failed') && (
        <p class="banner warn">
          <span class="spacer">{t(status === 'failed' ? 'outage.search_failed' : 'outage.results')}</span>
          <button type="button" class="btn small" onClick={retry}>
            {t('retry')}
          </button>
        </p>
      )}
    </div>
  )
}
