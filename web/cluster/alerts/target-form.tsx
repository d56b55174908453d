import { useState } from 'preact/hooks'
import type { AdminSchema } from '../../api/schemas.ts'
import { ErrorMessage } from '../components/error-message.tsx'
import { SelectField, TextField } from '../components/fields.tsx'
import { useAction } from '../components/use-resource.ts'
import { useClusterSession } from '../use-cluster.ts'
import { useWords } from '../words.ts'

type Format = AdminSchema<'AlertFormat'>

const FORMATS: readonly Format[] = ['wecom', 'feishu', 'webhook']

/** Adds an alert target, or replaces the one with the same name. */
export function TargetForm({ onSaved }: { onSaved: () => Promise<void> }) {
  const t = useWords()
  const { client } = useClusterSession().poller
  const { act, problem, isBusy } = useAction()
  const [name, setName] = useState('')
  const [format, setFormat] = useState<Format>('wecom')
  const [url, setUrl] = useState('')
  const [secret, setSecret] = useState('')
  const isSigned = format !== 'wecom'
  const save = async () => {
    const body = { format, url, secret: isSigned ? secret || undefined : '' }
    await client.request(`alerts/${encodeURIComponent(name)}`, { method: 'PUT', body })
    for (const set of [setName, setUrl, setSecret]) set('')
    await onSaved()
  }
  return (
    <form
      class="form"
      onSubmit={event => {
        event.preventDefault()
        void act(save)
      }}
    >
      <div class="two-columns">
        <TextField
          label={t('token.name')}
          value={name}
          onText={setName}
          pattern="[A-Za-z0-9\-_.@]+"
          maxLength={64}
          placeholder="on-call"
          required
        />
        <SelectField
          label={t('alerts.format')}
          value={format}
          options={FORMATS.map(each => [each, t(`alerts.${each}`)])}
          onPick={setFormat}
        />
      </div>
      <TextField
        label={t('alerts.url')}
        hint={t('alerts.url_hint')}
        receivesSecrets
        value={url}
        onText={setUrl}
        maxLength={2048}
        required
      />
      {isSigned && (
        <TextField
          label={t('alerts.secret')}
          value={secret}
          onText={setSecret}
          maxLength={256}
          placeholder={format === 'webhook' ? 'whsec_…' : ''}
        />
      )}
      <ErrorMessage problem={problem} />
      <button type="submit" class="btn primary align-start" aria-disabled={isBusy}>
        {t('alerts.save')}
      </button>
    </form>
  )
}
