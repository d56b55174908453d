import { useState } from 'preact/hooks'
import { LoginForm } from '../ui/login-form.tsx'
import { AdminApiError } from './api/admin-client.ts'
import { type Login, login, loginWithCode, needsCode } from './api/credential.ts'
import { CodeForm } from './code-form.tsx'
import { useWords } from './words.ts'

/** Asks for the admin password or a token. */
export function ClusterLogin({ ownUrl, onLogin }: { ownUrl: string; onLogin: (login: Login) => void }) {
  const t = useWords()
  const [password, setPassword] = useState<string | null>(null)
  if (password !== null) {
    return (
      <CodeForm onCode={code => loginWithCode(ownUrl, password, code).then(onLogin)} onBack={() => setPassword(null)} />
    )
  }
  return (
    <LoginForm
      title={t('cluster_sign_in.title')}
      fields={[
        {
          name: 'secret',
          label: t('cluster_sign_in.secret'),
          autocomplete: 'current-password',
          hint: <WithCode text={t('cluster_sign_in.description')} />,
          hasFocus: true,
        },
      ]}
      submitLabel={t('cluster_sign_in.submit')}
      onSubmit={({ secret = '' }) =>
        login(ownUrl, secret.trim()).then(onLogin, error => {
          if (!needsCode(error)) throw error
          setPassword(secret.trim())
        })
      }
      explain={error =>
        error instanceof AdminApiError && error.status === 401
          ? { text: t('cluster_sign_in.invalid_credentials'), fields: ['secret'] }
          : { text: t('cluster_sign_in.unreachable') }
      }
    >
      {/* Password managers need a username to store the password under. */}
      <input
        class="sr-only"
        name="name"
        value="admin"
        autocomplete="username"
        readOnly
        tabIndex={-1}
        aria-hidden="true"
      />
    </LoginForm>
  )
}

/** Renders the parts in backticks as code. */
function WithCode({ text }: { text: string }) {
  return <>{text.split('`').map((part, index) => (index % 2 === 1 ? <code key={part}>{part}</code> : part))}</>
}
