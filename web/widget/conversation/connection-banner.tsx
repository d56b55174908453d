import { useEffect, useState } from 'preact/hooks'
import type { ChatState } from '../../protocol/state.ts'
import { check, retry } from '../../ui/action-icons.ts'
import { Icon } from '../../ui/icon.tsx'
import { useTranslator } from '../../ui/translator.ts'

const RECONNECTED_NOTICE_MS = 2500

/** Shows a one-line banner while the chat is disconnected, and briefly after it reconnects. */
export function ConnectionBanner({ connection, isUnavailable }: Pick<ChatState, 'connection' | 'isUnavailable'>) {
  const t = useTranslator()
  const [shown, setShown] = useState<'away' | 'back' | null>(connection === 'offline' ? 'away' : null)
  useEffect(() => {
    if (connection === 'offline') return setShown('away')
    if (connection !== 'online') return undefined
    setShown(before => (before ? 'back' : null))
    const timer = setTimeout(() => setShown(null), RECONNECTED_NOTICE_MS)
    return () => clearTimeout(timer)
  }, [connection])
  return (
    <div role="status">
      {shown && (
        <p class={`network ${shown === 'back' ? 'is-back' : ''}`}>
          <Icon path={shown === 'back' ? check : retry} size={14} />
          {t(shown === 'back' ? 'status.online' : isUnavailable ? 'status.unavailable' : 'status.reconnecting')}
        </p>
      )}
    </div>
  )
}
