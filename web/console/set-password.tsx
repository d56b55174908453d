import { useState } from 'preact/hooks'
import { type Account, setPasswordByLink } from '../api/account.ts'
import { Refused } from '../protocol/api.ts'
import { Icon } from '../ui/icon.tsx'
import { desk } from '../ui/icons.ts'
import '../ui/login.css'
import { passwordProblem } from '../api/password-problem.ts'
import { type ConsoleKey, useWords } from '../ui/console-words.ts'

interface Props {
  nodes: readonly string[]
  link: string
  onLogin: (account: Account) => void
}

const WHY: Record<number, ConsoleKey> = { 400: 'new.used', 404: 'new.used', 422: 'new.used', 429: 'in.many' }

/** Whoever was invited chooses a password, and is logged in. */
export function SetPassword({ nodes, link, onLogin }: Props) {
  const say = useWords()
  const [fault, setFault] = useState<ConsoleKey | null>(null)
  const [isAsking, setAsking] = useState(false)
  const enter = async (form: HTMLFormElement) => {
    const password = String(new FormData(form).get('password'))
    setAsking(true)
    setFault(null)
    try {
      onLogin(await setPasswordByLink(nodes, link, password))
    } catch (error) {
      setFault((await passwordProblem(error)) ?? WHY[error instanceof Refused ? error.status : 0] ?? 'in.nobody')
      setAsking(false)
    }
  }
  return (
    <main class="login">
      <form
        onSubmit={event => {
          event.preventDefault()
          if (!isAsking) void enter(event.currentTarget)
        }}
      >
        <Icon path={desk} />
        <h1>{say('new.title')}</h1>
        <label class="field">
          <span>{say('in.password')}</span>
          <input
            class="in"
            type="password"
            name="password"
            autocomplete="new-password"
            minLength={8}
            required
            aria-describedby="new-password-hint"
          />
        </label>
        <p class="hint" id="new-password-hint">
          {say('new.why')}
        </p>
        <p class="hint bad" role="alert">
          {fault && say(fault)}
        </p>
        <button type="submit" class="btn main" aria-disabled={isAsking}>
          {say('new.go')}
        </button>
      </form>
    </main>
  )
}
