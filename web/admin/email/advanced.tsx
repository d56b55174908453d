import { useState } from 'preact/hooks'
import { ErrorMessage } from '../components/feedback.tsx'
import { SelectField, TextField } from '../components/form.tsx'
import { SaveForm } from '../components/save-form.tsx'
import { useDraft } from '../site/use-draft.ts'
import { useAction, useSite } from '../site/use-site.ts'
import { MAIL_PATH, type MailSettings, optionalEmails } from './settings.ts'
import { useEmailWords } from './words.ts'

/** The email settings that few sites change, and a form that sends a test email. */
export function Advanced({ settings, etag }: { settings: MailSettings; etag: string | null }) {
  const t = useEmailWords()
  const site = useSite()
  const { base_url, sender, language } = settings
  const saved = { ...optionalEmails(settings), base_url, sender, language }
  const draft = useDraft(saved, body => site.write('PUT', MAIL_PATH, body, { etag }))
  const { value, change } = draft
  return (
    <details>
      <summary class="email-row">
        <span>
          {t('mail.advanced')}
          <small class="hint">
            {base_url ? t('mail.links_use', { url: base_url }) : t('mail.no_url')}{' '}
            {saved.forms_to ? t('mail.forwarded', { address: saved.forms_to }) : t('mail.not_forwarded')}
          </small>
        </span>
      </summary>
      <div class="email-details">
        <SaveForm draft={draft}>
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
            label={t('mail.forms_to')}
            hint={t('mail.forms_to_hint')}
            type="email"
            value={value.forms_to}
            onText={forms_to => change({ forms_to })}
          />
        </SaveForm>
        {settings.can_send && <TestEmailForm />}
      </div>
    </details>
  )
}

function TestEmailForm() {
  const t = useEmailWords()
  const site = useSite()
  const [to, setTo] = useState('')
  const [result, setResult] = useState<{ sent: boolean; why?: string | null } | null>(null)
  const { act, problem, state } = useAction()
  const send = () => {
    setResult(null)
    return act(async () => setResult(await site.write('POST', 'mail/test', { to }, { changes: [] })))
  }
  return (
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
  )
}
