import { useState } from 'preact/hooks'
import type { Override, SiteResponse } from '../../api/schemas.ts'
import { timeFormats } from '../../ui/times.ts'
import { ACCOUNTS_PATH, type Accounts, titleOf } from '../channels/platforms.ts'
import { ErrorMessage } from '../components/feedback.tsx'
import { SelectField, Switch, TextField } from '../components/form.tsx'
import { SaveForm } from '../components/save-form.tsx'
import { AsyncContent, SectionTitle } from '../components/section.tsx'
import { Warning } from '../components/warning.tsx'
import { useDraft } from '../site/use-draft.ts'
import { useAction, useResource, useSite } from '../site/use-site.ts'
import { useWords } from '../words.ts'

type MailSettings = SiteResponse<'MailView'>

/** The schema has plain strings for `kind` and `state`. */
type QueuedEmail = Override<
  SiteResponse<'Queued'>,
  { kind: 'missed' | 'form' | 'transcript'; state: 'gathers' | 'waits' | 'dead' }
>

const MINUTE = 60
const PATH = 'mail'
const QUEUE = 'mail/queue'

/** The site's email settings, a form to send a test email, and the queue of pending and failed emails. */
export function Mail() {
  const t = useWords()
  const resource = useResource<MailSettings>(PATH)
  return (
    <>
      <SectionTitle text={t('nav.mail')} />
      <p class="description">{t('mail.description')}</p>
      <AsyncContent path={PATH} resource={resource}>
        {settings => <Settings settings={settings} etag={resource.etag} />}
      </AsyncContent>
      <TestEmailForm />
      <Queue />
    </>
  )
}

function Settings({ settings, etag }: { settings: MailSettings; etag: string | null }) {
  const t = useWords()
  const site = useSite()
  const draft = useDraft(settings, ({ can_send, ...body }) => site.write('PUT', PATH, body, { etag, changes: [PATH] }))
  const { value, change } = draft
  const accounts = useResource<Accounts>(ACCOUNTS_PATH).value?.accounts ?? []
  const mailboxes = accounts
    .filter(({ platform, fields }) => platform === 'email' && fields.smtp_server)
    .map(account => [account.name, titleOf(account)] as const)
  const isMissing = value.mailbox && !mailboxes.some(([name]) => name === value.mailbox)
  return (
    <SaveForm draft={draft}>
      {!settings.can_send && (!value.mailbox || isMissing) && <Warning>{t('mail.no_server')}</Warning>}
      <Switch
        label={t('mail.enabled')}
        isOn={value.on}
        onSwitch={on => change({ on, ...(!value.base_url && { base_url: site.api.nodes[0] ?? '' }) })}
      />
      {((!settings.can_send && mailboxes.length > 0) || settings.mailbox) && (
        <SelectField
          label={t('mail.mailbox')}
          hint={t('mail.mailbox_hint')}
          value={value.mailbox}
          options={[
            ['', t('mail.no_mailbox')],
            ...mailboxes,
            ...(isMissing ? [[value.mailbox, value.mailbox] as const] : []),
          ]}
          onPick={mailbox => change({ mailbox })}
        />
      )}
      <TextField
        label={t('mail.base_url')}
        hint={t('mail.base_url_hint')}
        type="url"
        receivesSecrets
        placeholder="https://chat.example.com"
        value={value.base_url}
        onText={base_url => change({ base_url })}
      />
      <div class="two-columns">
        <TextField
          label={t('mail.sender')}
          hint={t('mail.sender_hint')}
          maxLength={120}
          value={value.sender}
          onText={sender => change({ sender })}
        />
        <SelectField
          label={t('appearance.language')}
          value={value.language}
          options={[
            ['en', 'English'],
            ['zh', '中文'],
          ]}
          onPick={language => change({ language })}
        />
      </div>
      <TextField
        label={t('mail.missed')}
        hint={t('mail.missed_hint')}
        type="number"
        min={0}
        max={10080}
        value={String(Math.round(value.missed_after_s / MINUTE))}
        onText={minutes => change({ missed_after_s: Number(minutes) * MINUTE })}
      />
      <TextField
        label={t('mail.forms_to')}
        hint={t('mail.forms_to_hint')}
        type="email"
        value={value.forms_to}
        onText={forms_to => change({ forms_to })}
      />
    </SaveForm>
  )
}

function TestEmailForm() {
  const t = useWords()
  const site = useSite()
  const [to, setTo] = useState('')
  const [result, setResult] = useState<{ sent: boolean; why?: string | null } | null>(null)
  const { act, problem, state } = useAction()
  const send = () => {
    setResult(null)
    return act(async () => setResult(await site.write('POST', 'mail/test', { to }, { changes: [] })))
  }
  return (
    <>
      <SectionTitle text={t('mail.test')} level={2} />
      <form
        class="plain-form"
        onSubmit={event => {
          event.preventDefault()
          void send()
        }}
      >
        <TextField label={t('mail.test_to')} type="email" required value={to} onText={setTo} />
        <ErrorMessage problem={problem} />
        <p class="save-row">
          <button type="submit" class="btn" aria-disabled={state === 'busy'}>
            {t('composer.send')}
          </button>
          <span role="status" class={result && !result.sent ? 'hint error' : 'hint'}>
            {result && (result.sent ? t('mail.sent') : `${t('mail.not_sent')} ${result.why ?? ''}`)}
          </span>
        </p>
      </form>
    </>
  )
}

function Queue() {
  const t = useWords()
  const site = useSite()
  const resource = useResource<Override<SiteResponse<'Queue'>, { emails: readonly QueuedEmail[] }>>(QUEUE)
  const { act, problem } = useAction()
  const pathOf = ({ session, number }: QueuedEmail) => `${QUEUE}/${session}/${number}`
  const changes = [QUEUE]
  return (
    <>
      <SectionTitle text={t('mail.queue')} level={2} />
      <ErrorMessage problem={problem} />
      <AsyncContent path={QUEUE} resource={resource}>
        {({ emails }) => (
          <>
            {emails.length === 0 && <p class="muted">{t('mail.queue_empty')}</p>}
            <ul class="rows">
              {emails.map(email => (
                <li key={pathOf(email)}>
                  <div>
                    <b>{t(`mail.kind_${email.kind}`)}</b>{' '}
                    {email.state === 'dead' ? (
                      <span class="tag danger">{t('mail.undelivered')}</span>
                    ) : (
                      <span class="muted">
                        {t('mail.next_attempt', { time: timeFormats(t.locale).clock(email.due_ms) })}
                      </span>
                    )}
                    <span class="truncate" lang="en">
                      {email.why}
                    </span>
                  </div>
                  {email.state === 'dead' && (
                    <span class="actions">
                      <button
                        type="button"
                        class="btn small"
                        onClick={() =>
                          void act(() => site.write('POST', `${pathOf(email)}/retry`, undefined, { changes }))
                        }
                      >
                        {t('retry')}
                      </button>
                      <button
                        type="button"
                        class="btn ghost small"
                        onClick={() => void act(() => site.write('DELETE', pathOf(email), undefined, { changes }))}
                      >
                        {t('action.remove')}
                      </button>
                    </span>
                  )}
                </li>
              ))}
            </ul>
          </>
        )}
      </AsyncContent>
    </>
  )
}
