import { useState } from 'preact/hooks'
import type { SiteResponse } from '../../api/schemas.ts'
import { FILES_MAX } from '../../protocol/actions.ts'
import type { Conversation } from '../desk/conversation.ts'
import { useScreen } from '../use-screen.ts'
import { FormDialog } from '../visitor/form-dialog.tsx'
import { splitAddresses } from './addresses.ts'
import { download } from './email-drafts.ts'
import { forwardable } from './forwardable.ts'
import { useChannelWords } from './words.ts'

interface ForwardProps {
  conversation: Conversation
  subject: string
  /** The keys of the messages that are chosen at first. */
  initial: readonly string[]
  onClose: () => void
}

/** Copies the chosen messages and their files into the draft of a new thread. Notes are never offered. */
export function ForwardDialog({ conversation, subject, initial, onClose }: ForwardProps) {
  const t = useChannelWords()
  const screen = useScreen()
  const { desk } = screen
  const { view } = conversation.state
  const sources = desk.tickets.get(conversation.session)?.merge_sources ?? []
  const messages = forwardable(
    conversation.state,
    sources.map(source => desk.conversation(source).state),
  )
  const [keys, setKeys] = useState(initial)
  const chosen = messages.filter(({ key }) => keys.includes(key))
  const files = chosen.flatMap(item => item.files)
  const forward = async (data: FormData) => {
    const copies = await Promise.all(files.map(file => download(file)))
    const path = `mailboxes/${encodeURIComponent(view?.link?.account ?? '')}/sessions`
    const to = splitAddresses(String(data.get('to'))).join(', ')
    const body = { to, subject: data.get('subject'), forward_of: conversation.session }
    const { session } = await desk.api.write<SiteResponse<'NewEmail'>>('POST', path, body)
    const texts = chosen.map(
      ({ at, text }) => `${t('email.forwarded', { date: new Date(at).toLocaleString(t.locale) })}\n${text}`,
    )
    desk.drafts.setText(session, 'reply', texts.join('\n\n'))
    await desk.conversation(session).refresh()
    desk.tickets.invalidate(session, conversation.session)
    screen.select(session)
    await screen.reclaim(session)
    for (const file of copies) desk.conversation(session).upload('reply', file)
  }
  const isTooMany = files.length > FILES_MAX
  return (
    <FormDialog
      title={t('email.forward')}
      action={isTooMany ? null : t('email.write')}
      onSubmit={forward}
      onClose={onClose}
    >
      <label class="field">
        <span>{t('email.to')}</span>
        <input class="input" name="to" inputMode="email" required autocomplete="off" data-first />
      </label>
      <label class="field">
        <span>{t('email.subject')}</span>
        <input class="input" name="subject" defaultValue={`Fwd: ${subject}`} required autocomplete="off" dir="auto" />
      </label>
      <fieldset class="forwarded">
        <legend>{t('email.messages')}</legend>
        {messages.map(({ key, text, files }) => (
          <label key={key}>
            <input
              type="checkbox"
              checked={keys.includes(key)}
              onChange={() => setKeys(keys.includes(key) ? keys.filter(other => other !== key) : [...keys, key])}
            />
            <span class="truncate" dir="auto">
              {[...files.map(({ name }) => name), text.slice(0, 200)].filter(Boolean).join(' · ')}
            </span>
          </label>
        ))}
      </fieldset>
      <p class="hint" role="status">
        {isTooMany ? t('email.too_many_files', { n: FILES_MAX }) : t('email.forward_hint')}
      </p>
    </FormDialog>
  )
}
