import { type Account, saveLogin } from '../../api/account.ts'
import { canUsePasskeys } from '../../api/passkeys.ts'
import { signInWithPasskey } from '../../api/sign-in.ts'
import { SignInButton } from './sign-in-button.tsx'
import { SsoButton } from './sso-button.tsx'
import { useSignInWords } from './words.ts'

interface OtherMethodsProps {
  nodes: readonly string[]
  site: string
  onLogin: (account: Account) => void
}

/** The ways to sign in without a password. */
export function OtherMethods({ nodes, site, onLogin }: OtherMethodsProps) {
  const t = useSignInWords()
  const signIn = async () => onLogin(await saveLogin(nodes, (await signInWithPasskey(nodes)).token))
  return (
    <>
      <SsoButton nodes={nodes} site={site} />
      {canUsePasskeys() && <SignInButton label={t('passkey.sign_in')} onClick={signIn} />}
    </>
  )
}
