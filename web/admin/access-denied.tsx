import { Icon } from '../ui/icon.tsx'
import { desk } from '../ui/icons.ts'
import { useSite } from './site/use-site.ts'
import { useWords } from './words.ts'

/** Shown to agents, whose role may use none of the admin pages. */
export function AccessDenied() {
  const t = useWords()
  const site = useSite()
  const role = site.role
  return (
    <main class="not-yours">
      <Icon path={desk} />
      <h1>{t('adm.not_yours')}</h1>
      <p>{t('adm.not_yours_why', { name: site.account.name, role: t(`role.${role}`), site: site.account.site })}</p>
      <p class="form-do">
        <button type="button" class="btn" onClick={() => void site.logout()}>
          {t('in.out')}
        </button>
        <a class="btn main" href="../console/">
          {t('adm.console')}
        </a>
      </p>
    </main>
  )
}
