import type { SiteResponse } from '../../api/schemas.ts'
import { useResource } from '../site/use-site.ts'
import { useWords } from '../words.ts'

type Storage = SiteResponse<'StorageView'>

const MIB = 1 << 20

/** Shows how much of its storage quota the site uses. Nodes measure this only for sites with a quota. */
export function StorageUse() {
  const t = useWords()
  const { used_bytes: used = null, quota_bytes: quota } = useResource<Storage>('storage').value ?? {}
  if (!quota || used === null) return null
  const sizes = { used: Math.round((10 * used) / MIB) / 10, quota: Math.round(quota / MIB) }
  return (
    <p class="description">
      {t('retention.storage', sizes)} {used >= quota && <b class="hint error">{t('retention.storage_full')}</b>}
    </p>
  )
}
