import { type Account, createFirstSite } from '../api/account.ts'
import { passwordProblem } from '../api/password-problem.ts'
import { LoginForm } from '../ui/login-form.tsx'
import { toProblem } from './site/problem.ts'
import { useWords } from './words.ts'

interface Props {
  nodes: readonly string[]
  link: string
  onLogin: (account: Account) => void
}

/** Matches the URL fragment of the setup link that a cluster prints when it first starts. */
const LINK = /^#start=(.+)$/
/** Returns the token of the setup link that opened this page, or null. */
export const setupLinkFromUrl = () => LINK.exec(location.hash)?.[1] ?? null

/** The setup page of a new cluster: it creates the first site and its owner. */
export function SetupPage({ nodes, link, onLogin }: Props) {
  const t = useWords()
  return (
    <LoginForm
      title={t('start.title')}
      fields={[
        {
          name: 'site',
          label: t('start.site'),
          autocomplete: 'organization',
          hint: t('start.site_why'),
          value: 'demo',
        },
        { name: 'name', label: t('in.name'), autocomplete: 'username', hint: t('start.name_why') },
        { name: 'password', label: t('in.password'), autocomplete: 'new-password', hint: t('new.why') },
      ]}
      submitLabel={t('start.go')}
      onSubmit={({ site = '', name = '', password = '' }) =>
        createFirstSite(nodes, { link, site, name, password }).then(onLogin)
      }
      explain={async error => {
        const weakness = await passwordProblem(error)
        if (weakness) return { text: t(weakness), fields: ['password'] }
        const { detail, text } = await toProblem(error)
        // The server names the invalid field first.
        const field = /^(site|name):/.exec(detail)?.[1]
        if (field) return { text: t('start.bad_name'), fields: [field] }
        return { text: detail || t(text) }
      }}
    >
      <p class="quiet">{t('start.why')}</p>
    </LoginForm>
  )
}
