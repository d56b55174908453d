import { useState } from 'preact/hooks'
import { fetchCustomerExport } from '../../api/customer-export.ts'
import { useErasureProgress } from '../../ui/erasure-progress.ts'
import { fetchErasureText } from '../../ui/erasure-text.ts'
import { saveFile } from '../../ui/save-file.ts'
import { useScreen } from '../use-screen.ts'
import { FormDialog, ProblemAlert } from '../visitor/form-dialog.tsx'
import { useAction } from '../visitor/use-action.ts'
import { useCustomerWords } from './words.ts'

/** Exports the data of a customer, or erases it after a preview. */
export function PersonalData({ session, name, onErased }: { session: string; name: string; onErased(): void }) {
  const t = useCustomerWords()
  const { desk } = useScreen()
  const { run, problem } = useAction()
  const [preview, setPreview] = useState<string | null>(null)
  const [isExporting, setExporting] = useState(false)
  const { progress, follow } = useErasureProgress(desk.api)
  const save = async (data: FormData) => {
    const additions = (['notes', 'third_parties'] as const).filter(name => data.has(name))
    saveFile(`customer-${session}.zip`, await fetchCustomerExport(desk.api, session, additions))
  }
  const ask = async () => setPreview(await fetchErasureText(desk.api, session, t))
  const erase = async () => {
    if (await follow(await desk.api.write('DELETE', `customers/${session}`))) onErased()
  }
  return (
    <section>
      <h3>{t('data.title')}</h3>
      <div class="profile-actions">
        <button type="button" class="btn small" onClick={() => setExporting(true)}>
          {t('data.export')}
        </button>
        <button type="button" class="btn small danger" onClick={() => void run(ask)}>
          {t('data.erase')}
        </button>
      </div>
      <ProblemAlert problem={problem} />
      {isExporting && (
        <FormDialog
          title={t('data.export')}
          action={t('data.export')}
          onSubmit={save}
          onClose={() => setExporting(false)}
        >
          <p>{t('data.export_hint')}</p>
          <label>
            <input type="checkbox" name="notes" /> {t('data.with_notes')}
          </label>
          <p class="hint">{t('data.with_notes_hint')}</p>
          <label>
            <input type="checkbox" name="third_parties" /> {t('data.with_third_parties')}
          </label>
          <p class="hint">{t('data.with_third_parties_hint')}</p>
        </FormDialog>
      )}
      {preview && (
        <FormDialog
          title={t('data.confirm', { name })}
          action={progress ? null : t('data.erase')}
          isDanger
          onSubmit={erase}
          onClose={() => setPreview(null)}
        >
          {progress ? (
            <label class="transfer-progress numeric">
              {t('erasure.progress', { n: progress.left })}
              <progress value={progress.all - progress.left} max={progress.all} />
            </label>
          ) : (
            <p>{preview}</p>
          )}
        </FormDialog>
      )}
    </section>
  )
}
