import { useLayoutEffect, useRef, useState } from 'preact/hooks'
import { deviceName } from '../../ui/device-name.ts'
import { CodeField } from '../../ui/sign-in/code-field.tsx'
import { explain } from '../../ui/sign-in/explain.ts'
import { TotpSetup } from '../../ui/sign-in/totp-setup.tsx'
import { useSignInWords } from '../../ui/sign-in/words.ts'
import { useScreen } from '../use-screen.ts'
import { applyChange, type Change, type Confirmation, confirmChange, type SignInMethods } from './changes.ts'
import { FactorField } from './factor-field.tsx'

interface ChangeFormProps {
  change: Change
  methods: SignInMethods
  onDone: (recoveryCodes: readonly string[]) => Promise<void>
  onCancel: () => void
}

/** Confirms the agent's password and second factor, and applies one change. A new app also needs its first code. */
export function ChangeForm({ change, methods, onDone, onCancel }: ChangeFormProps) {
  const t = useSignInWords()
  const { api, account } = useScreen().desk
  const [setup, setSetup] = useState<Confirmation | null>(null)
  const [error, setError] = useState('')
  const [isBusy, setBusy] = useState(false)
  const form = useRef<HTMLFormElement>(null)
  useLayoutEffect(() => form.current?.querySelector<HTMLElement>('input, button')?.focus(), [])
  const submit = async (values: Record<string, string>) => {
    const confirmed = setup ?? (await confirmChange(api, methods, values))
    if (change.kind === 'totp' && !setup) setSetup(confirmed)
    else await onDone(await applyChange(change, { api, account, methods, confirmed, values }))
  }
  return (
    <form
      ref={form}
      aria-label={change.title}
      onSubmit={async event => {
        event.preventDefault()
        if (isBusy) return
        setBusy(true)
        setError('')
        const values = Object.fromEntries(new FormData(event.currentTarget)) as Record<string, string>
        await submit(values).catch(async cause => setError(await explain(t, cause)))
        setBusy(false)
      }}
    >
      <h4>{change.title}</h4>
      {change.kind === 'recovery' && <p class="hint">{t('recovery.renew_warning')}</p>}
      {setup && <TotpSetup {...setup.totp} />}
      {setup && <CodeField />}
      {change.kind === 'passkey' && (
        <label class="field">
          <span>{t('passkey.name')}</span>
          <input
            class="input"
            name="name"
            defaultValue={deviceName(navigator.userAgent)}
            maxLength={64}
            dir="auto"
            required
          />
        </label>
      )}
      {methods.has_password && !setup && (
        <label class="field">
          <span>{t('security.password')}</span>
          <input class="input" type="password" name="password" autocomplete="current-password" required />
        </label>
      )}
      {!setup && <FactorField methods={methods} />}
      <p class="hint error" role="alert">
        {error}
      </p>
      <p class="button-row">
        <button type="submit" class="btn primary" aria-disabled={isBusy}>
          {t(setup ? 'two_factor.verify' : change.kind === 'remove' ? 'security.confirm' : 'security.continue')}
        </button>
        <button type="button" class="btn" onClick={onCancel}>
          {t('cancel')}
        </button>
      </p>
    </form>
  )
}
