import type { ChatState } from '../protocol/state.ts'
import { Avatar } from '../ui/avatar.tsx'
import { timeFormats } from '../ui/times.ts'
import { useTranslator } from '../ui/translator.ts'
import { agentName } from './agent-name.ts'

/** Shows the newest conversation on the home screen. */
export function LastConversation({ state, onContinue }: { state: ChatState; onContinue: () => void }) {
  const t = useTranslator()
  const { conversation, unread, site, isAgentOnline } = state
  if (!conversation) return null
  const name = agentName(conversation.agent, site, t)
  return (
    <button type="button" class="card last-conversation" onClick={onContinue}>
      <Avatar
        id={conversation.agent?.agent}
        name={conversation.agent?.name ?? site.appearance.name ?? null}
        picture={conversation.agent?.picture}
        isOnline={conversation.state === 'open' && isAgentOnline === true}
      />
      <span class="last-body">
        <span class="last-header">
          <b class="truncate">{name}</b>
          <span class="muted">{timeFormats(t.locale).ago(conversation.lastAt, t('now'))}</span>
        </span>
        <span class="truncate" dir="auto">
          {conversation.lastText.slice(0, 200) || t('chat.file')}
        </span>
      </span>
      {unread > 0 && (
        <span class="count">
          <span aria-hidden="true">{unread > 9 ? '9+' : unread}</span>
          <span class="sr-only">{t('home.unread', { n: unread })}</span>
        </span>
      )}
    </button>
  )
}
