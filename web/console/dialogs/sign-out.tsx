import { useScreen } from '../use-screen.ts'
import { FormDialog } from '../visitor/form-dialog.tsx'
import { useVisitorWords } from '../visitor/words.ts'

/** Asks before signing out deletes the agent's drafts. */
export function ConfirmSignOut() {
  const t = useVisitorWords()
  const screen = useScreen()
  return (
    <FormDialog
      isDanger
      title={t('unsent.sign_out_title')}
      action={t('sign_in.sign_out')}
      onSubmit={() => screen.desk.logout()}
      onClose={() => screen.open(null)}
    >
      <p>{t('unsent.sign_out', { n: screen.desk.drafts.unsentCount })}</p>
    </FormDialog>
  )
}
