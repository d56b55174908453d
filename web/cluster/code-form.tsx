import { LoginForm } from '../ui/login-form.tsx'
import { explainProblem } from '../ui/sign-in/explain.ts'
import { useSignInWords } from '../ui/sign-in/words.ts'
import { AdminApiError } from './api/admin-client.ts'
import { useWords } from './words.ts'

/** Asks for the code that the admin password requires while TOTP is on. */
export function CodeForm({ onCode, onBack }: { onCode: (code: string) => Promise<void>; onBack: () => void }) {
  const t = useWords()
  const tSignIn = useSignInWords()
  return (
    <LoginForm
      title={tSignIn('two_factor.title')}
      fields={[{ name: 'code', label: tSignIn('two_factor.code'), autocomplete: 'one-time-code', hasFocus: true }]}
      submitLabel={tSignIn('two_factor.verify')}
      onSubmit={({ code = '' }) => onCode(code)}
      explain={error =>
        error instanceof AdminApiError && error.status < 500
          ? { text: explainProblem(tSignIn, error.problem), fields: ['code'] }
          : { text: t('cluster_sign_in.unreachable') }
      }
      link={{ label: t('cancel'), onClick: onBack }}
    >
      <p>{tSignIn('two_factor.code_hint')}</p>
    </LoginForm>
  )
}
