import { useState } from 'preact/hooks'
import { type Account, lastLogin, login, ticketOf } from '../api/account.ts'
import { ApiError } from '../protocol/api.ts'
import { type ConsoleKey, useWords } from './console-words.ts'
import { lazy } from './lazy.tsx'
import { LoginForm } from './login-form.tsx'
import { OtherMethods, SecondStep } from './sign-in/lazy-parts.ts'

const ForgotPassword = lazy(() => import('./forgot-password.tsx').then(file => file.ForgotPassword))

const ERRORS: Record<number, ConsoleKey> = {
  400: 'sign_in.invalid_credentials',
  401: 'sign_in.invalid_credentials',
  403: 'sign_in.sso_required',
  404: 'sign_in.invalid_credentials',
  429: 'sign_in.rate_limited',
}
const FIELDS = ['site', 'name', 'password'] as const
const AUTOCOMPLETE = { site: 'organization', name: 'username', password: 'current-password' } as const

interface AgentLoginProps {
  nodes: readonly string[]
  /** The server ended the previous login. */
  wasSignedOut: boolean
  onLogin: (account: Account) => void
}

/** The sign-in form of the console and the admin pages. It remembers the last site and username. */
export function AgentLogin({ nodes, wasSignedOut, onLogin }: AgentLoginProps) {
  const t = useWords()
  const [last, setLast] = useState(lastLogin)
  const [isResetting, setResetting] = useState(false)
  const [typedSite, setTypedSite] = useState(last.site)
  const [ticket, setTicket] = useState<string | null>(null)
  if (ticket) return <SecondStep nodes={nodes} ticket={ticket} onLogin={onLogin} onBack={() => setTicket(null)} />
  if (isResetting) return <ForgotPassword nodes={nodes} {...last} onBack={() => setResetting(false)} />
  const focused = last.name ? 'password' : last.site ? 'name' : 'site'
  return (
    <LoginForm
      title={t('sign_in.title')}
      fields={FIELDS.map(name => ({
        name,
        label: t(`sign_in.${name}`),
        autocomplete: AUTOCOMPLETE[name],
        value: name === 'password' ? '' : last[name],
        hasFocus: name === focused,
        ...(name === 'site' && { onText: setTypedSite }),
      }))}
      submitLabel={t('sign_in.submit')}
      onSubmit={({ site = '', name = '', password = '' }) =>
        login(nodes, site.trim(), name.trim(), password).then(onLogin, async error => {
          const next = await ticketOf(error)
          if (!next) throw error
          setLast({ site, name })
          setTicket(next)
        })
      }
      alternatives={<OtherMethods nodes={nodes} site={typedSite.trim()} onLogin={onLogin} />}
      explain={error => {
        const key = ERRORS[error instanceof ApiError ? error.status : 0] ?? 'sign_in.unreachable'
        return { text: t(key), fields: key === 'sign_in.invalid_credentials' ? FIELDS : [] }
      }}
      link={{
        label: t('password_reset.forgot'),
        onClick({ site = '', name = '' }) {
          setLast({ site, name })
          setResetting(true)
        },
      }}
    >
      {wasSignedOut && (
        <p class="muted" role="status">
          {t('sign_in.session_expired')}
        </p>
      )}
    </LoginForm>
  )
}
