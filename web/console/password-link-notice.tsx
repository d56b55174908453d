import { useState } from 'preact/hooks'
import { useWords } from '../ui/console-words.ts'
import { formatFutureTime } from './format-time.ts'
import { useDesk, useScreen } from './use-screen.ts'

/** Warns of an open password link. It cannot be dismissed, because nothing else informs the account's owner. */
export function PasswordLinkNotice() {
  const say = useWords()
  const { desk } = useScreen()
  const { passwordLinkExpiresMs } = useDesk()
  const [hasFailed, setFailed] = useState(false)
  if (passwordLinkExpiresMs === null) return null
  const revoke = () => {
    setFailed(false)
    desk.logoutEverywhere().catch(() => setFailed(true))
  }
  return (
    <div class="strip warn stacked" role="alert">
      <p>{say('password.link', { time: formatFutureTime(passwordLinkExpiresMs, say) })}</p>
      <p>{say('password.link_how')}</p>
      <button type="button" class="btn small" onClick={revoke}>
        {say('password.link_revoke')}
      </button>
      {hasFailed && (
        <p>
          <b>{say('password.link_failed')}</b>
        </p>
      )}
    </div>
  )
}
