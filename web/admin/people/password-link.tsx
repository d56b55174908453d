import { Warning } from '../../ui/warning.tsx'
import { Code } from '../components/code.tsx'
import { Sheet } from '../components/sheet.tsx'
import { useSite } from '../site/use-site.ts'
import { useWords } from '../words.ts'
import type { LinkToCopy } from './emails.ts'
import { passwordLinkUrl } from './people-data.ts'

/** Shows the link that lets a teammate choose a password. */
export function PasswordLink({ link, notEmailed, name, onClose }: LinkToCopy & { name: string; onClose: () => void }) {
  const t = useWords()
  const site = useSite()
  return (
    <Sheet title={t('teammate.link_title', { name })} onClose={onClose}>
      {notEmailed && (
        <Warning>
          {t('teammate.not_emailed')} <span lang="en">{notEmailed}</span>
        </Warning>
      )}
      <p>{t('teammate.link_hint', { name })}</p>
      <Code text={passwordLinkUrl(site, link)} label={t('teammate.link_title', { name })} />
      <p class="hint">{t('common.shown_once')}</p>
    </Sheet>
  )
}
