import type { SiteResponse } from '../../api/schemas.ts'
import { useResource } from '../site/use-site.ts'
import { useWords } from '../words.ts'

type Storage = SiteResponse<'StorageView'>

const MIB = 1 << 20

const inMib = (bytes: number) => Math.round((10 * bytes) / MIB) / 10

/** Shows the size of the site's files, and how much of its storage quota it uses if it has one. */
export function StorageUse() {
  const t = useWords()
  const storage = useResource<Storage>('storage').value
  const { used_bytes: used = null, file_bytes: files = null, quota_bytes: quota } = storage ?? {}
  return (
    <>
      {files !== null && <p class="description">{t('retention.files', { used: inMib(files) })}</p>}
      {!!quota && used !== null && (
        <p class="description">
          {t('retention.storage', { used: inMib(used), quota: Math.round(quota / MIB) })}{' '}
          {used >= quota && <b class="hint error">{t('retention.storage_full')}</b>}
        </p>
      )}
    </>
  )
}
