import { useEffect, useState } from 'preact/hooks'
import { type Account, saveLogin } from '../../api/account.ts'
import { canUsePasskeys } from '../../api/passkeys.ts'
import type { SiteResponse } from '../../api/schemas.ts'
import { fetchOptions, type SecondStepOptions, sendCode, signInWithPasskey } from '../../api/sign-in.ts'
import { LoginForm } from '../login-form.tsx'
import { explain } from './explain.ts'
import { Notice } from './notice.tsx'
import { RecoveryCodes } from './recovery-codes.tsx'
import { SignInButton } from './sign-in-button.tsx'
import { TotpSetup } from './totp-setup.tsx'
import { useSignInWords } from './words.ts'

interface SecondStepProps {
  nodes: readonly string[]
  /** Proof that the first sign-in step succeeded. */
  ticket: string
  onLogin: (account: Account) => void
  onBack: () => void
}

/** Asks for the second factor, or sets one up if the site requires one and the account has none. */
export function SecondStep({ nodes, ticket, onLogin, onBack }: SecondStepProps) {
  const t = useSignInWords()
  const [options, setOptions] = useState<SecondStepOptions | null>(null)
  const [failure, setFailure] = useState('')
  const [enrolled, setEnrolled] = useState<SiteResponse<'CodeAccepted'> | null>(null)
  useEffect(() => {
    fetchOptions(nodes, ticket).then(setOptions, async error => setFailure(await explain(t, error)))
  }, [ticket])
  const enter = async ({ token }: { token: string }) => onLogin(await saveLogin(nodes, token))
  if (failure)
    return <Notice title={t('sign_in_error.title')} text={failure} button={t('password_reset.back')} onClick={onBack} />
  if (!options) return null
  if (enrolled) {
    return (
      <LoginForm
        key="codes"
        title={t('recovery.save')}
        fields={[]}
        submitLabel={t('recovery.saved')}
        onSubmit={() => enter(enrolled)}
        explain={async error => ({ text: await explain(t, error) })}
      >
        <RecoveryCodes codes={enrolled.recovery_codes} />
      </LoginForm>
    )
  }
  const { setup, totp, passkeys } = options
  const label = t(setup ? 'totp.code' : totp ? 'two_factor.code' : 'two_factor.recovery_code')
  const sendPasskey = () => signInWithPasskey(nodes, { ticket, ids: passkeys }).then(enter)
  return (
    <LoginForm
      title={t(setup ? 'two_factor.setup' : 'two_factor.title')}
      fields={[{ name: 'code', label, autocomplete: 'one-time-code', hasFocus: true }]}
      submitLabel={t('two_factor.verify')}
      onSubmit={async ({ code = '' }) => {
        const accepted = await sendCode(nodes, ticket, code)
        if (accepted.recovery_codes.length > 0) setEnrolled(accepted)
        else await enter(accepted)
      }}
      explain={async error => ({ text: await explain(t, error), fields: ['code'] })}
      alternatives={
        passkeys.length > 0 && canUsePasskeys() && <SignInButton label={t('passkey.use')} onClick={sendPasskey} />
      }
      link={{ label: t('password_reset.back'), onClick: onBack }}
    >
      <p>{t(setup ? 'two_factor.setup_hint' : totp ? 'two_factor.code_hint' : 'two_factor.passkey_hint')}</p>
      {setup && <TotpSetup {...setup} />}
    </LoginForm>
  )
}
