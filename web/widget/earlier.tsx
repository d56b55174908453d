import { useEffect } from 'preact/hooks'
import type { ChatActions } from '../protocol/actions.ts'
import type { ChatState } from '../protocol/state.ts'
import { Avatar } from '../ui/avatar.tsx'
import { timeFormats } from '../ui/times.ts'
import { useTranslator } from '../ui/translator.ts'
import './earlier.css'
import { agentName } from './agent-name.ts'
import { Header } from './header.tsx'

interface EarlierProps {
  state: ChatState
  chat: ChatActions
  onBack: () => void
  onClose: () => void
  onPick: (key: string) => void
}

/** Lists all conversations, newest first. */
export function EarlierConversations({ state, chat, onBack, onClose, onPick }: EarlierProps) {
  const t = useTranslator()
  const { ago } = timeFormats(t.locale)
  const isOnline = state.connection !== 'offline'
  const more = () => {
    if (state.hasEarlier && !state.isLoadingEarlier && isOnline) chat.loadEarlier().catch(() => {})
  }
  useEffect(more, [state.items.length === 0, isOnline])
  return (
    <main class="earlier">
      <Header title={t('home.history')} onBack={onBack} onClose={onClose} takesFocus />
      <ul>
        {[...state.conversations].reverse().map(({ key, agent, lastAt, lastText }) => (
          <li key={key}>
            <button type="button" class="last-conversation" onClick={() => onPick(key)}>
              <Avatar
                id={agent?.agent}
                name={agent?.name ?? state.site.appearance.name ?? null}
                picture={agent?.picture}
              />
              <span class="last-body">
                <span class="last-header">
                  <b class="truncate">{agentName(agent, state.site, t)}</b>
                  <span class="muted">{ago(lastAt, t('now'))}</span>
                </span>
                <span class="truncate" dir="auto">
                  {lastText.slice(0, 200) || t('chat.file')}
                </span>
              </span>
            </button>
          </li>
        ))}
      </ul>
      {state.hasEarlier && (
        <button type="button" class="btn earlier-more" disabled={state.isLoadingEarlier || !isOnline} onClick={more}>
          {t('chat.more')}
        </button>
      )}
    </main>
  )
}
