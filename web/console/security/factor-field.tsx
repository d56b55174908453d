import { canUsePasskeys } from '../../api/passkeys.ts'
import { useSignInWords } from '../../ui/sign-in/words.ts'
import { hasFactor, type SignInMethods } from './changes.ts'

/** The field for the second factor that confirms a change, if the account has one. Its name is `factor`. */
export function FactorField({ methods }: { methods: SignInMethods }) {
  const t = useSignInWords()
  if (!hasFactor(methods)) return null
  const hasPasskey = canUsePasskeys() && methods.passkeys.some(({ origin }) => origin === location.origin)
  return (
    <>
      <label class="field">
        <span>{t(methods.totp ? 'two_factor.code' : 'two_factor.recovery_code')}</span>
        <input class="input" name="factor" autocomplete="one-time-code" required={!hasPasskey} />
      </label>
      {hasPasskey && <p class="hint">{t('security.passkey_instead')}</p>}
    </>
  )
}
