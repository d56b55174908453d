import { useEffect, useState } from 'preact/hooks'
import type { SiteResponse } from '../api/schemas.ts'
import { ApiError } from '../protocol/api.ts'
import { type ConsoleKey, useWords } from '../ui/console-words.ts'
import { useScreen } from './use-screen.ts'

type Address = SiteResponse<'AgentEmail'>

const PROBLEMS: Record<string, ConsoleKey> = {
  'urn:everdesk:problem:invalid-email': 'profile_email.invalid',
  'urn:everdesk:problem:wrong-password': 'profile.wrong_password',
}

/** The agent's own email address, which receives password reset links. Changing it needs the password. */
export function AgentEmail() {
  const t = useWords()
  const { api } = useScreen().desk
  const [saved, setSaved] = useState<Address | null>(null)
  const [email, setEmail] = useState('')
  const [result, setResult] = useState<ConsoleKey | null>(null)
  const show = (address: Address) => {
    setSaved(address)
    setEmail(address.email ?? '')
  }
  useEffect(() => {
    api.get<Address>('me/email').then(show, () => {})
  }, [])
  if (!saved) return null
  const isInactive = Boolean(saved.email) && !saved.can_reset
  const canSave = isInactive || email.trim() !== (saved.email ?? '')
  const isBad = result !== null && result !== 'profile.saved'
  const save = async (form: HTMLFormElement) => {
    const password = new FormData(form).get('password')
    try {
      show(await api.write<Address>('PUT', 'me/email', { email: email.trim() || null, password }))
      setResult('profile.saved')
    } catch (error) {
      setResult(await explain(error))
    }
  }
  return (
    <form
      onSubmit={event => {
        event.preventDefault()
        if (canSave) void save(event.currentTarget)
      }}
    >
      <label class="field">
        <span>{t('profile_email.label')}</span>
        <input
          class="input"
          type="email"
          autocomplete="email"
          value={email}
          aria-invalid={result === 'profile_email.invalid'}
          aria-describedby="own-email-hint"
          onInput={event => {
            setEmail(event.currentTarget.value)
            setResult(null)
          }}
        />
      </label>
      <p class="hint" id="own-email-hint">
        {t(isInactive ? 'profile_email.inactive' : 'profile_email.hint')}
      </p>
      {canSave && (
        <label class="field">
          <span>{t('profile_email.password')}</span>
          <input class="input" type="password" name="password" autocomplete="current-password" required />
        </label>
      )}
      <p class={`hint ${isBad ? 'error' : ''}`} role={isBad ? 'alert' : 'status'}>
        {result && t(result)}
      </p>
      <button type="submit" class="btn" aria-disabled={!canSave}>
        {t('profile_email.save')}
      </button>
    </form>
  )
}

async function explain(error: unknown): Promise<ConsoleKey> {
  if (!(error instanceof ApiError)) return 'action.failed'
  if (error.status === 429) return 'sign_in.rate_limited'
  return PROBLEMS[(await error.problem()).type ?? ''] ?? (error.isTemporary ? 'sign_in.unreachable' : 'action.failed')
}
