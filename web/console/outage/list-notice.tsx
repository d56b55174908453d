import { useWords } from '../../ui/console-words.ts'
import { useStore } from '../../ui/store.ts'
import { filtersOf, isSearch } from '../desk/views.ts'
import { useDesk, useScreen } from '../use-screen.ts'

/** Warns that the list is incomplete or out of date. `Lists` keeps retrying, so the notice needs no button. */
export function ListNotice() {
  const t = useWords()
  const { view, saved, entries, isPartial, hasFailed } = useStore(useScreen().lists)
  const { connection } = useDesk()
  const missing =
    view === 'visitors' ? 'visitors' : isSearch(filtersOf(view, saved) ?? {}) ? 'results' : 'conversations'
  // `Rows` reports a failure while the list is empty, and `ConnectionBanner` reports a lost connection.
  const isStale = hasFailed && entries.length > 0 && connection !== 'offline'
  const kind = isPartial ? missing : isStale ? 'stale' : null
  return <div role="status">{kind && <p class="banner warn">{t(`outage.${kind}`)}</p>}</div>
}
