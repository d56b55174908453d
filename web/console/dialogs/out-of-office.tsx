import { useScreen } from '../use-screen.ts'
import { FormDialog } from '../visitor/form-dialog.tsx'
import { useDialogWords } from './words.ts'

/** Asks first, because ending the absence does not bring the requeued tickets back. */
export function OutOfOffice() {
  const t = useDialogWords()
  const screen = useScreen()
  return (
    <FormDialog
      title={t('seat.out_of_office')}
      action={t('seat.out_of_office_start')}
      onSubmit={() => screen.desk.setOutOfOffice(true)}
      onClose={() => screen.open(null)}
    >
      <p>{t('seat.out_of_office_warning')}</p>
    </FormDialog>
  )
}
