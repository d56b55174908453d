import { Icon } from '../../ui/icon.tsx'
import { external } from '../icons.ts'
import { useSite } from '../site/use-site.ts'
import { useWords } from '../words.ts'

export function HelpCenterLink() {
  const t = useWords()
  const site = useSite()
  const url = `${site.api.nodes[0] ?? ''}help/${encodeURIComponent(site.account.site)}`
  return (
    <a class="btn small" href={url} target="_blank" rel="noopener noreferrer">
      <Icon path={external} size={14} />
      {t('help_center.open')}
    </a>
  )
}
