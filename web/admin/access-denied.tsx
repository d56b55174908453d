import { Icon } from '../ui/icon.tsx'
import { desk } from '../ui/icons.ts'
import { useSite } from './site/use-site.ts'
import { useWords } from './words.ts'

/** Shown to agents, whose role may use none of the admin pages. */
export function AccessDenied() {
  const say = useWords()
  const site = useSite()
  const role = site.role
  return (
    <main class="not-yours">
      <Icon path={desk} />
      <h1>{say('adm.not_yours')}</h1>
      <p>{say('adm.not_yours_why', { name: site.account.name, role: say(`role.${role}`), site: site.account.site })}</p>
      <p class="form-do">
        <button type="button" class="btn" onClick={() => void site.logout()}>
          {say('in.out')}
        </button>
        <a class="btn main" href="../console/">
          {say('adm.console')}
        </a>
      </p>
    </main>
  )
}
