import { useState } from 'preact/hooks'
import { fetchCustomerExport } from '../../api/customer-export.ts'
import { fetchErasureText } from '../../ui/erasure-text.ts'
import { saveFile } from '../../ui/save-file.ts'
import { useScreen } from '../use-screen.ts'
import { FormDialog, ProblemAlert } from '../visitor/form-dialog.tsx'
import { useAction } from '../visitor/use-action.ts'
import { useCustomerWords } from './words.ts'

/** Exports all data of a customer, or erases it after a preview. */
export function PersonalData({ session, name, onErased }: { session: string; name: string; onErased(): void }) {
  const t = useCustomerWords()
  const { desk } = useScreen()
  const { run, problem } = useAction()
  const [preview, setPreview] = useState<string | null>(null)
  const save = async () =>
    saveFile(`customer-${session}.json`, await fetchCustomerExport(desk.api, session), 'application/json')
  const ask = async () => setPreview(await fetchErasureText(desk.api, session, t))
  const erase = async () => {
    await desk.api.write('DELETE', `customers/${session}`)
    onErased()
  }
  return (
    <section>
      <h3>{t('data.title')}</h3>
      <div class="profile-actions">
        <button type="button" class="btn small" onClick={() => void run(save)}>
          {t('data.export')}
        </button>
        <button type="button" class="btn small danger" onClick={() => void run(ask)}>
          {t('data.erase')}
        </button>
      </div>
      <ProblemAlert problem={problem} />
      {preview && (
        <FormDialog
          title={t('data.confirm', { name })}
          action={t('data.erase')}
          isDanger
          onSubmit={erase}
          onClose={() => setPreview(null)}
        >
          <p>{preview}</p>
        </FormDialog>
      )}
    </section>
  )
}
