import { useState } from 'preact/hooks'
import { type Account, lastLogin, login } from '../api/account.ts'
import { Refused } from '../protocol/api.ts'
import { Icon } from './icon.tsx'
import { desk } from './icons.ts'
import './login.css'
import { type ConsoleKey, useWords } from './console-words.ts'

const WHY: Record<number, ConsoleKey> = { 400: 'in.wrong', 401: 'in.wrong', 404: 'in.wrong', 429: 'in.many' }

/** Asks who the agent is. The site and name of the last time are there already. */
export function Login({ nodes, onLogin }: { nodes: readonly string[]; onLogin: (account: Account) => void }) {
  const say = useWords()
  const [last] = useState(lastLogin)
  const [fault, setFault] = useState<ConsoleKey | null>(null)
  const [isAsking, setAsking] = useState(false)
  const begin = last.name ? 'password' : last.site ? 'name' : 'site'

  const enter = async (form: HTMLFormElement) => {
    const { site = '', name = '', password = '' } = Object.fromEntries(new FormData(form)) as Record<string, string>
    setAsking(true)
    setFault(null)
    try {
      onLogin(await login(nodes, site.trim(), name.trim(), password))
    } catch (error) {
      setFault(WHY[error instanceof Refused ? error.status : 0] ?? 'in.nobody')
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
        <h1>{say('in.title')}</h1>
        {(['site', 'name', 'password'] as const).map(field => (
          <label class="field" key={field}>
            <span>{say(`in.${field}`)}</span>
            <input
              class="in"
              name={field}
              {...(field === 'password' ? { type: 'password' } : { type: 'text' })}
              autocomplete={field === 'password' ? 'current-password' : field === 'name' ? 'username' : 'organization'}
              autocapitalize="none"
              spellcheck={false}
              dir="auto"
              required
              aria-invalid={fault === 'in.wrong'}
              aria-describedby={fault ? 'login-fault' : undefined}
              defaultValue={field === 'password' ? '' : last[field]}
              ref={element => {
                if (field === begin && element && !element.dataset.seen) {
                  element.dataset.seen = '1'
                  element.focus()
                }
              }}
            />
          </label>
        ))}
        <p class="hint bad" id="login-fault" role="alert">
          {fault && say(fault)}
        </p>
        <button type="submit" class="btn main" aria-disabled={isAsking}>
          {say('in.go')}
        </button>
      </form>
    </main>
  )
}
