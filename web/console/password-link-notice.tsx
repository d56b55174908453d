import { useState } from 'preact/hooks'
import { formatFutureTime } from './format-time.ts'
import { useListWords } from './list/words.ts'
import { useDesk, useScreen } from './use-screen.ts'

/** Warns of a pending password link. It cannot be dismissed, because nothing else informs the account's owner. */
export function PasswordLinkNotice() {
  const t = useListWords()
  const { desk } = useScreen()
  const { passwordLinkExpiresMs } = useDesk()
  const [hasFailed, setFailed] = useState(false)
  if (passwordLinkExpiresMs === null) return null
  const revoke = () => {
    setFailed(false)
    desk.logoutEverywhere().catch(() => setFailed(true))
  }
  return (
    <div class="banner warn stacked" role="alert">
      <p>{t('password.link_notice', { time: formatFutureTime(passwordLinkExpiresMs, t) })}</p>
      <p>{t('password.link_hint')}</p>
      <button type="button" class="btn small" onClick={revoke}>
        {t('password.link_revoke')}
      </button>
      {hasFailed && (
        <p>
          <b>{t('password.link_revoke_failed')}</b>
        </p>
      )}
    </div>
  )
}
