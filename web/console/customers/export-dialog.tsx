import { useEffect, useState } from 'preact/hooks'
import { saveFile } from '../../ui/save-file.ts'
import { useScreen } from '../use-screen.ts'
import { Dialog, ProblemAlert } from '../visitor/form-dialog.tsx'
import { useAction } from '../visitor/use-action.ts'
import { fetchAttributes } from './customer.ts'
import { collectCustomers, customersCsv, localTime } from './export.ts'
import { useCustomerWords } from './words.ts'

/** Downloads the customers that match `query`. Closing the dialog cancels the export. */
export function ExportDialog({ query, onClose }: { query: string; onClose: () => void }) {
  const t = useCustomerWords()
  const { api } = useScreen().desk
  const [count, setCount] = useState(0)
  const [isDone, setDone] = useState(false)
  const { run, problem } = useAction()
  useEffect(() => {
    const canceler = new AbortController()
    void run(async () => {
      const attributes = await fetchAttributes(api)
      const file = await customersCsv(await collectCustomers(api, query, canceler.signal, setCount), attributes, t)
      if (!canceler.signal.aborted) saveFile(`customers-${localTime(Date.now()).slice(0, 10)}.csv`, file)
    }).then(setDone)
    return () => canceler.abort()
  }, [])
  const isRunning = !isDone && !problem
  return (
    <Dialog title={t('export.title')} onClose={onClose}>
      <div class="form">
        {query && <p>{t('export.filtered_hint', { text: query })}</p>}
        {isRunning && (
          <label class="transfer-progress numeric">
            {t('export.progress', { n: count })}
            <progress />
          </label>
        )}
        <p role="status">{isDone && t('export.done', { n: count })}</p>
        <ProblemAlert problem={problem} />
        <p class="form-actions">
          <button type="button" class="btn" data-first onClick={onClose}>
            {t(isRunning ? 'cancel' : 'close')}
          </button>
        </p>
      </div>
    </Dialog>
  )
}
