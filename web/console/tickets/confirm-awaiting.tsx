import { useScreen } from '../use-screen.ts'
import { FormDialog } from '../visitor/form-dialog.tsx'
import { useVisitorWords } from '../visitor/words.ts'

/** Asks before Resolve or Wait for customer ends the wait of other people, such as a merged ticket's customer. */
export function ConfirmAwaiting() {
  const t = useVisitorWords()
  const screen = useScreen()
  if (!screen.unconfirmed) return null
  const { outcome, addresses, run } = screen.unconfirmed
  return (
    <FormDialog
      title={t('awaiting.title')}
      action={t(outcome === 'waiting' ? 'ticket.wait' : 'action.resolve')}
      onSubmit={async () => run()}
      onClose={() => screen.open(null)}
    >
      <p>{t('awaiting.text', { addresses: new Intl.ListFormat(t.locale).format(addresses) })}</p>
    </FormDialog>
  )
}
