import { useScreen } from '../use-screen.ts'
import { FormDialog } from '../visitor/form-dialog.tsx'
import { useVisitorWords } from '../visitor/words.ts'

/** Asks before Resolve or Wait for customer ends the wait of people whom the replies have left out, or leaves a reply unsent. */
export function ConfirmAwaiting() {
  const t = useVisitorWords()
  const screen = useScreen()
  if (!screen.unconfirmed) return null
  const { outcome, addresses, hasDraft, run } = screen.unconfirmed
  return (
    <FormDialog
      title={t(addresses.length > 0 ? 'awaiting.title' : 'unsent.title')}
      action={t(outcome === 'waiting' ? 'ticket.wait' : 'action.resolve')}
      onSubmit={async () => run()}
      onClose={() => screen.open(null)}
    >
      {addresses.length > 0 && (
        <p>{t('awaiting.text', { addresses: new Intl.ListFormat(t.locale).format(addresses) })}</p>
      )}
      {hasDraft && <p>{t('unsent.text')}</p>}
    </FormDialog>
  )
}
