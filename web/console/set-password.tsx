import { type Account, setPasswordByLink } from '../api/account.ts'
import { passwordProblem } from '../api/password-problem.ts'
import { ApiError } from '../protocol/api.ts'
import { type ConsoleKey, useWords } from '../ui/console-words.ts'
import { LoginForm } from '../ui/login-form.tsx'

interface Props {
  nodes: readonly string[]
  link: string
  onLogin: (account: Account) => void
}

const WHY: Record<number, ConsoleKey> = { 400: 'new.used', 404: 'new.used', 422: 'new.used', 429: 'in.many' }

/** The page behind a password link: the agent chooses a password and is signed in. */
export function SetPassword({ nodes, link, onLogin }: Props) {
  const say = useWords()
  return (
    <LoginForm
      title={say('new.title')}
      fields={[{ name: 'password', label: say('in.password'), autocomplete: 'new-password', hint: say('new.why') }]}
      submitLabel={say('new.go')}
      onSubmit={({ password = '' }) => setPasswordByLink(nodes, link, password).then(onLogin)}
      explain={async error => {
        const weakness = await passwordProblem(error)
        if (weakness) return { text: say(weakness), fields: ['password'] }
        return { text: say(WHY[error instanceof ApiError ? error.status : 0] ?? 'in.nobody') }
      }}
    />
  )
}
