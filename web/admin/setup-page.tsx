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
      title={t('create_site.title')}
      fields={[
        {
          name: 'site',
          label: t('create_site.name'),
          autocomplete: 'organization',
          hint: t('create_site.name_hint'),
          value: 'demo',
        },
        {
          name: 'displayName',
          label: t('profile.display_name'),
          autocomplete: 'name',
          hint: t('create_site.display_name_hint'),
        },
        { name: 'name', label: t('sign_in.name'), autocomplete: 'username', hint: t('create_site.username_hint') },
        {
          name: 'password',
          label: t('sign_in.password'),
          autocomplete: 'new-password',
          hint: t('set_password.description'),
        },
      ]}
      submitLabel={t('create_site.submit')}
      onSubmit={({ site = '', displayName = '', name = '', password = '' }) =>
        createFirstSite(nodes, { link, site, name, password }, displayName.trim()).then(onLogin)
      }
      explain={async error => {
        const weakness = await passwordProblem(error)
        if (weakness) return { text: t(weakness), fields: ['password'] }
        const { detail, text } = await toProblem(error)
        // The server names the invalid field first.
        const field = /^(site|name):/.exec(detail)?.[1]
        if (field) return { text: t('create_site.invalid_name'), fields: [field] }
        return { text: detail || t(text) }
      }}
    >
      <p class="muted">{t('create_site.description')}</p>
    </LoginForm>
  )
}
