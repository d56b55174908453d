import { LoginForm } from '../ui/login-form.tsx'
import { explainProblem } from '../ui/sign-in/explain.ts'
import { useSignInWords } from '../ui/sign-in/words.ts'
import { AdminApiError } from './api/admin-client.ts'
import { useWords } from './words.ts'

/** Asks for the code that the admin password requires while TOTP is on. */
export function CodeForm({ onCode, onBack }: { onCode: (code: string) => Promise<void>; onBack: () => void }) {
  const say = useWords()
  const saySignIn = useSignInWords()
  return (
    <LoginForm
      title={saySignIn('step.title')}
      fields={[{ name: 'code', label: saySignIn('step.code'), autocomplete: 'one-time-code', hasFocus: true }]}
      submitLabel={saySignIn('step.verify')}
      onSubmit={({ code = '' }) => onCode(code)}
      explain={error =>
        error instanceof AdminApiError && error.status < 500
          ? { text: explainProblem(saySignIn, error.problem), fields: ['code'] }
          : { text: say('enter.nobody') }
      }
      link={{ label: say('cancel'), onClick: onBack }}
    >
      <p>{saySignIn('step.code_why')}</p>
    </LoginForm>
  )
}
