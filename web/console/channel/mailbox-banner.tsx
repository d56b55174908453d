import { useEffect, useState } from 'preact/hooks'
import { sanitizeName, truncate } from '../../ui/text.ts'
import { formatFutureTime } from '../format-time.ts'
import { useScreen } from '../use-screen.ts'
import { type Account, brokenMailboxes } from './broken-mailboxes.ts'
import { useChannelWords } from './words.ts'

const POLL_MS = 60_000
const DETAIL_CHARS_MAX = 160

/** Warns that a mailbox cannot send or receive. Only admins may read the channel accounts. */
export function BrokenMailboxBanner() {
  const t = useChannelWords()
  const { api } = useScreen().desk
  const [broken, setBroken] = useState<readonly Account[]>([])
  useEffect(() => {
    const load = async () => {
      if (document.hidden) return
      const found = await api.get<{ accounts: Account[] }>('channel-accounts').catch(() => null)
      if (found) setBroken(brokenMailboxes(found.accounts, Date.now() + api.skewMs))
    }
    void load()
    const timer = setInterval(load, POLL_MS)
    document.addEventListener('visibilitychange', load)
    return () => {
      clearInterval(timer)
      document.removeEventListener('visibilitychange', load)
    }
  }, [api])
  const error = broken[0]?.error
  if (!error) return null
  const names = broken.map(({ name, display_name }) => sanitizeName(display_name || name)).join(', ')
  return (
    <div class="banner stacked broken-mailbox" role="status">
      <p>
        <b>{t('mailbox.broken', { names })}</b> {t('mailbox.error', { time: formatFutureTime(error.at_ms, t) })}{' '}
        <span lang="en">{truncate(error.detail, DETAIL_CHARS_MAX)}</span>
      </p>
      <a class="btn small" href={`../admin/${location.search}#channels`}>
        {t('mailbox.fix')}
      </a>
    </div>
  )
}
