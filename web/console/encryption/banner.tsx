import { lock, warn } from '../../ui/action-icons.ts'
import { Icon } from '../../ui/icon.tsx'
import type { ConversationState } from '../desk/conversation.ts'
import { useScreen } from '../use-screen.ts'
import { useEncryptionWords } from './words.ts'

/** Shown above an encrypted conversation. `isLocked`: this browser has no site key. */
export function EncryptionBanner({ state, isLocked }: { state: ConversationState; isLocked: boolean }) {
  const t = useEncryptionWords()
  const screen = useScreen()
  const { session, unacceptedKey } = state
  const canInvite = screen.can('invite')
  const hasKey = state.hasEarlier || state.items.some(item => item.kind === 'message' && item.encryption)
  const warning =
    (isLocked && 'device.locked') ||
    (unacceptedKey && 'device.visitor_changed') ||
    (canInvite && 'device.invitation') ||
    (!hasKey && 'device.no_visitor_key')
  return (
    <p class={`banner ${warning ? 'warn' : ''}`} role="status">
      <Icon path={warning ? warn : lock} size={16} />
      <span class="spacer">{t(warning || 'e2e.on')}</span>
      {unacceptedKey && !isLocked && (
        <button
          type="button"
          class="btn small"
          onClick={() => screen.desk.conversation(session).acceptKey(unacceptedKey)}
        >
          {t('device.accept')}
        </button>
      )}
    </p>
  )
}
