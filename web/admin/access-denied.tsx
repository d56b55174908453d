import { Icon } from '../ui/icon.tsx'
import { desk } from '../ui/icons.ts'
import { useSite } from './site/use-site.ts'
import { useWords } from './words.ts'

/** Shown to users with the agent role, which has no access to the admin pages. */
export function AccessDenied() {
  const t = useWords()
  const site = useSite()
  const role = site.role
  return (
    <main class="access-denied">
      <Icon path={desk} />
      <h1>{t('admin.access_denied')}</h1>
      <p>
        {t('admin.access_denied_description', {
          name: site.account.name,
          role: t(`role.${role}`),
          site: site.account.site,
        })}
      </p>
      <p class="form-actions">
        <button type="button" class="btn" onClick={() => void site.logout()}>
          {t('sign_in.sign_out')}
        </button>
        <a class="btn primary" href="../console/">
          {t('admin.open_console')}
        </a>
      </p>
    </main>
  )
}
