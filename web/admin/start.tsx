import { useState } from 'preact/hooks'
import { type Account, startSite } from '../api/account.ts'
import '../ui/login.css'
import { passwordProblem } from '../api/password-problem.ts'
import { Icon } from '../ui/icon.tsx'
import { desk } from '../ui/icons.ts'
import { type Problem, problemOf } from './site/problem.ts'
import { useWords } from './words.ts'

interface Props {
  nodes: readonly string[]
  link: string
  onLogin: (account: Account) => void
}

/** What begins the address behind the link that the first start of a cluster prints. */
const LINK = /^#start=(.+)$/
/** The link by which this page was opened, if it was. */
export const startLinkInAddress = () => LINK.exec(location.hash)?.[1] ?? null

/** Whoever started the cluster names the site, chooses a login, and is its owner. */
export function Start({ nodes, link, onLogin }: Props) {
  const say = useWords()
  const [problem, setProblem] = useState<Problem | null>(null)
  const [isAsking, setAsking] = useState(false)
  const enter = async (form: HTMLFormElement) => {
    const { site = '', name = '', password = '' } = Object.fromEntries(new FormData(form)) as Record<string, string>
    setAsking(true)
    setProblem(null)
    try {
      onLogin(await startSite(nodes, { link, site, name, password }))
    } catch (error) {
      const text = await passwordProblem(error)
      setProblem(text ? { status: 422, text, detail: '' } : await problemOf(error))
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
        <h1>{say('start.title')}</h1>
        <p class="quiet">{say('start.why')}</p>
        <Field name="site" label={say('start.site')} hint={say('start.site_why')} value="demo" />
        <Field name="name" label={say('in.name')} hint={say('start.name_why')} />
        <Field name="password" label={say('in.password')} hint={say('new.why')} />
        <p class="hint bad" role="alert">
          {problem && (problem.detail || say(problem.text))}
        </p>
        <button type="submit" class="btn main" aria-disabled={isAsking}>
          {say('start.go')}
        </button>
      </form>
    </main>
  )
}

interface FieldProps {
  name: 'site' | 'name' | 'password'
  label: string
  hint: string
  value?: string
}

const FILLED_BY = { site: 'organization', name: 'username', password: 'new-password' }

function Field({ name, label, hint, value = '' }: FieldProps) {
  return (
    <div class="field">
      <label for={`start-${name}`}>{label}</label>
      <input
        id={`start-${name}`}
        class="in"
        name={name}
        {...(name === 'password' ? { type: 'password' } : { type: 'text' })}
        autocomplete={FILLED_BY[name]}
        autocapitalize="none"
        spellcheck={false}
        minLength={name === 'password' ? 8 : 1}
        required
        defaultValue={value}
        aria-describedby={`start-${name}-hint`}
      />
      <p class="hint" id={`start-${name}-hint`}>
        {hint}
      </p>
    </div>
  )
}
