import { useEffect, useState } from 'preact/hooks'
import type { SiteResponse } from '../../api/schemas.ts'
import { splitAddresses } from '../channel/addresses.ts'
import { useDesk, useScreen } from '../use-screen.ts'
import { FormDialog } from '../visitor/form-dialog.tsx'
import { useCustomerWords } from './words.ts'

type Mailboxes = SiteResponse<'Mailboxes'>['mailboxes']

const SUBJECT_MAX = 200

/** The site's email channels. Empty until they are loaded. */
export function useMailboxes(): Mailboxes {
  const { api } = useScreen().desk
  const isViewer = useDesk().me.role === 'viewer'
  const [mailboxes, setMailboxes] = useState<Mailboxes>([])
  useEffect(() => {
    if (isViewer) return
    api.get<SiteResponse<'Mailboxes'>>('mailboxes').then(
      list => setMailboxes(list.mailboxes),
      () => {},
    )
  }, [api, isViewer])
  return mailboxes
}

/** Asks for the recipient and the subject, and opens a conversation in which the agent writes the email. */
export function EmailDialog({ mailboxes, to, onClose }: { mailboxes: Mailboxes; to?: string; onClose: () => void }) {
  const t = useCustomerWords()
  const screen = useScreen()
  const [from, setFrom] = useState(mailboxes[0]?.name ?? '')
  const start = async (data: FormData) => {
    const path = `mailboxes/${encodeURIComponent(from)}/sessions`
    // The node refuses a list of several addresses.
    const body = { to: splitAddresses(String(data.get('to'))).join(', '), subject: data.get('subject') }
    const { session } = await screen.desk.api.write<SiteResponse<'NewEmail'>>('POST', path, body)
    await screen.desk.conversation(session).refresh()
    screen.select(session)
    await screen.startConversation()
  }
  return (
    <FormDialog title={t('email.new')} action={t('email.write')} onSubmit={start} onClose={onClose}>
      <label class="field">
        <span>{t('email.to')}</span>
        <input class="input" name="to" inputMode="email" required autocomplete="off" defaultValue={to} data-first />
      </label>
      <label class="field">
        <span>{t('email.subject')}</span>
        <input class="input" name="subject" maxLength={SUBJECT_MAX} required autocomplete="off" dir="auto" />
      </label>
      <label class="field">
        <span>{t('email.from')}</span>
        <select class="input" value={from} onChange={event => setFrom(event.currentTarget.value)}>
          {mailboxes.map(({ name, address }) => (
            <option key={name} value={name}>
              {address}
            </option>
          ))}
        </select>
      </label>
    </FormDialog>
  )
}
