import { useEffect, useRef, useState } from 'preact/hooks'
import { type ChatActions, isLockedOut } from '../protocol/actions.ts'
import type { HostActions, HostState } from '../protocol/host.ts'
import type { ChatState } from '../protocol/state.ts'
import { isComposing } from '../ui/keys.ts'
import { lazy } from '../ui/lazy.tsx'
import { useTranslator } from '../ui/translator.ts'
import { agentName } from './agent-name.ts'
import type { ConversationSelection } from './conversation/conversation.tsx'
import { takesFocus } from './focus.ts'
import { Header } from './header.tsx'
import { Home } from './home.tsx'

const ConversationScreen = lazy(() => import('./conversation/conversation.tsx').then(file => file.ConversationScreen))
const PreChatForm = lazy(() => import('./pre-chat/pre-chat-form.tsx').then(file => file.PreChatForm))
const EarlierConversations = lazy(() => import('./earlier.tsx').then(file => file.EarlierConversations))
const Articles = lazy(() => import('./articles.tsx').then(file => file.Articles))

export type Screen =
  | { name: 'home' }
  | { name: 'talk'; shown: ConversationSelection }
  /** The pre-chat form, which is also used to leave a message while the site is closed. */
  | { name: 'write' }
  | { name: 'earlier' }
  | { name: 'articles' }

export interface PanelProps {
  state: ChatState
  chat: ChatActions
  host: HostActions
  page: HostState
  /** The panel is hidden while a card is shown instead. */
  isHidden: boolean
  /** The initial screen, for previews. */
  first?: Screen | undefined
}

export function Panel({ state, chat, host, page, isHidden, first }: PanelProps) {
  const t = useTranslator()
  const [chosen, setScreen] = useState<Screen>(first ?? { name: 'home' })
  const screen: Screen = isLockedOut(state) ? { name: 'home' } : chosen
  // Once the visitor has navigated, the panel no longer changes screens automatically.
  const hasNavigated = useRef(Boolean(first))
  const navigate = (next: Screen) => {
    hasNavigated.current = true
    setScreen(next)
  }

  const hasOpenConversation = state.conversation !== null && state.conversation.state !== 'ended'
  const start = (topic = '') => {
    if (hasOpenConversation) navigate({ name: 'talk', shown: 'newest' })
    else if (needsForm(state)) {
      if (topic && !state.draft) chat.typing(topic)
      navigate({ name: 'write' })
    } else {
      navigate({ name: 'talk', shown: { next: true } })
      if (topic) chat.send(topic)
    }
  }

  const hasUnreadReply = state.unread > 0 && !state.card
  const isOpen = page.view === 'open'
  useEffect(() => {
    if (!isOpen) hasNavigated.current = Boolean(first)
    else if (!hasNavigated.current && (hasOpenConversation || hasUnreadReply))
      navigate({ name: 'talk', shown: 'unread' })
    else if (!hasNavigated.current && state.card) navigate({ name: 'talk', shown: { next: true } })
  }, [isOpen, hasOpenConversation, hasUnreadReply])
  // The site's settings decide whether a form comes first, so wait until they have loaded.
  const prefill = state.site.isLoaded ? page.prefill : null
  useEffect(() => {
    if (!prefill) return
    // A chat link prefills the same text on every reload, so do not add it twice.
    if (!state.draft.includes(prefill.text)) chat.typing([state.draft, prefill.text].filter(Boolean).join('\n'))
    start()
  }, [prefill?.count])
  useEffect(() => {
    const timer = setTimeout(() => ConversationScreen.preload(), 300)
    return () => clearTimeout(timer)
  }, [])
  useEffect(() => {
    if (isOpen) import('./preload.ts').catch(() => {})
  }, [isOpen])

  const onClose = () => host.close()
  const onBack = () => navigate({ name: 'home' })
  const loading = (
    <LoadingScreen
      title={agentName(state.conversation?.agent ?? null, state.site, t)}
      onBack={onBack}
      onClose={onClose}
    />
  )

  return (
    <div
      class="panel"
      hidden={isHidden}
      data-view={page.view}
      data-standalone={page.isStandalone || undefined}
      role="dialog"
      aria-modal={page.isFullScreen}
      aria-label={t('chat.title', { name: agentName(null, state.site, t) })}
      onKeyDown={event => {
        if (event.key === 'Escape' && !isComposing(event)) onClose()
      }}
    >
      {screen.name === 'home' && (
        <Home
          state={state}
          locale={page.locale}
          takesFocus={takesFocus(page)}
          onClose={onClose}
          onStart={start}
          onContinue={() => navigate({ name: 'talk', shown: 'unread' })}
          onEarlier={() => navigate({ name: 'earlier' })}
          onArticles={() => navigate({ name: 'articles' })}
          onRetry={() => chat.retryLoading()}
        />
      )}
      {screen.name === 'articles' && (
        <Articles until={loading} chat={chat} onBack={onBack} onClose={onClose} onStart={() => start()} />
      )}
      {screen.name === 'talk' && (
        <ConversationScreen
          until={loading}
          state={state}
          chat={chat}
          page={page}
          shown={screen.shown}
          onBack={onBack}
          onClose={onClose}
          onNew={() => start()}
          onEarlier={() => navigate({ name: 'earlier' })}
        />
      )}
      {screen.name === 'write' && (
        <PreChatForm
          until={loading}
          state={state}
          chat={chat}
          onBack={onBack}
          onClose={onClose}
          locale={page.locale}
          onSent={() => navigate({ name: 'talk', shown: { next: true } })}
        />
      )}
      {screen.name === 'earlier' && (
        <EarlierConversations
          until={loading}
          state={state}
          chat={chat}
          onBack={onBack}
          onClose={onClose}
          onPick={key => navigate({ name: 'talk', shown: { with: key } })}
        />
      )}
    </div>
  )
}

/** A closed site always asks for contact details. An open one shows its form only before a visitor's first message. */
export function needsForm({ site, conversation, hasEarlier }: ChatState): boolean {
  if (!site.isOpen && !site.hasBot) return true
  const isFirst = conversation === null && !hasEarlier
  return isFirst && (site.appearance.fields?.length ?? 0) > 0
}

function LoadingScreen(props: { title: string; onBack: () => void; onClose: () => void }) {
  return (
    <>
      <Header {...props} />
      <div class="skeleton-lines" aria-hidden="true">
        <i />
        <i />
        <i />
      </div>
    </>
  )
}
