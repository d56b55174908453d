import { useState } from 'preact/hooks'
import '../ui/login.css'
import { Icon } from '../ui/icon.tsx'
import { desk } from '../ui/icons.ts'
import { type Login, login } from './api/credential.ts'
import { Refusal } from './api/operators.ts'
import { type ClusterKey, useWords } from './words.ts'

/** Asks for the admin password or a token. */
export function LoginForm({ own, onLogin }: { own: string; onLogin: (login: Login) => void }) {
  const say = useWords()
  const [fault, setFault] = useState<ClusterKey | null>(null)
  const [isAsking, setAsking] = useState(false)
  const enter = async (secret: string) => {
    setAsking(true)
    setFault(null)
    try {
      onLogin(await login(own, secret))
    } catch (error) {
      setFault(error instanceof Refusal && error.status === 401 ? 'enter.wrong' : 'enter.nobody')
      setAsking(false)
    }
  }
  return (
    <main class="login">
      <form
        onSubmit={event => {
          event.preventDefault()
          if (!isAsking) void enter(String(new FormData(event.currentTarget).get('secret')).trim())
        }}
      >
        <Icon path={desk} />
        <h1>{say('enter.title')}</h1>
        {/* For password managers, which keep a password under a name. */}
        <input class="sr" name="name" value="admin" autocomplete="username" readOnly tabIndex={-1} aria-hidden="true" />
        <label class="field">
          <span>{say('enter.secret')}</span>
          <input
            class="in"
            name="secret"
            type="password"
            autocomplete="current-password"
            required
            aria-invalid={fault === 'enter.wrong'}
            aria-describedby="login-fault login-hint"
            ref={focusOnce}
          />
        </label>
        <p class="hint bad" id="login-fault" role="alert">
          {fault && say(fault)}
        </p>
        <button type="submit" class="btn main" aria-disabled={isAsking}>
          {say('enter.go')}
        </button>
        <p class="hint" id="login-hint">
          <WithCode text={say('enter.why')} />
        </p>
      </form>
    </main>
  )
}

function focusOnce(element: HTMLElement | null) {
  if (!element || element.dataset.seen) return
  element.dataset.seen = '1'
  element.focus()
}

/** Text with commands in backticks. */
export function WithCode({ text }: { text: string }) {
  return <>{text.split('`').map((part, at) => (at % 2 === 1 ? <code key={part}>{part}</code> : part))}</>
}
