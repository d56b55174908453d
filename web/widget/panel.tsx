import { useEffect, useRef, useState } from 'preact/hooks'
import type { ChatActions } from '../protocol/actions.ts'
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

export type Screen =
  | { name: 'home' }
  | { name: 'talk'; shown: ConversationSelection }
  /** Fields before the first message, or the form while the site is closed. */
  | { name: 'write' }
  | { name: 'earlier' }

export interface PanelProps {
  state: ChatState
  chat: ChatActions
  host: HostActions
  page: HostState
  /** A card stands in its place. */
  isHidden: boolean
  /** Where previews begin. */
  first?: Screen | undefined
}

export function Panel({ state, chat, host, page, isHidden, first }: PanelProps) {
  const say = useTranslator()
  const [screen, setScreen] = useState<Screen>(first ?? { name: 'home' })
  // Once the visitor has gone somewhere, nothing takes them elsewhere.
  const hasChosen = useRef(Boolean(first))
  const go = (next: Screen) => {
    hasChosen.current = true
    setScreen(next)
  }

  const isTalking = state.conversation !== null && state.conversation.state !== 'ended'
  const start = (topic = '') => {
    if (isTalking) go({ name: 'talk', shown: 'newest' })
    else if (needsForm(state)) {
      if (topic && !state.draft) chat.typing(topic)
      go({ name: 'write' })
    } else {
      go({ name: 'talk', shown: { next: true } })
      if (topic) chat.send(topic)
    }
  }

  const hasUnreadAnswer = state.unread > 0 && !state.card
  const isOpen = page.view === 'open'
  useEffect(() => {
    if (!isOpen) hasChosen.current = Boolean(first)
    else if (!hasChosen.current && (isTalking || hasUnreadAnswer)) go({ name: 'talk', shown: 'unread' })
    else if (!hasChosen.current && state.card) go({ name: 'talk', shown: { next: true } })
  }, [isOpen, isTalking, hasUnreadAnswer])
  // The site's settings decide whether a form comes first.
  const prefill = state.site.isLoaded ? page.prefill : null
  useEffect(() => {
    if (!prefill) return
    // A chat link has the same text after every reload.
    if (!state.draft.includes(prefill.text)) chat.typing([state.draft, prefill.text].filter(Boolean).join('\n'))
    start()
  }, [prefill?.count])
  useEffect(() => {
    const timer = setTimeout(() => ConversationScreen.preload(), 300)
    return () => clearTimeout(timer)
  }, [])

  const onClose = () => host.close()
  const onBack = () => go({ name: 'home' })
  const waiting = (
    <Waiting title={agentName(state.conversation?.agent ?? null, state.site, say)} onBack={onBack} onClose={onClose} />
  )

  return (
    <div
      class="panel"
      hidden={isHidden}
      data-view={page.view}
      data-standalone={page.isStandalone || undefined}
      role="dialog"
      aria-modal={page.isFullScreen}
      aria-label={say('talk.title', { name: agentName(null, state.site, say) })}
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
          onContinue={() => go({ name: 'talk', shown: 'unread' })}
          onEarlier={() => go({ name: 'earlier' })}
        />
      )}
      {screen.name === 'talk' && (
        <ConversationScreen
          until={waiting}
          state={state}
          chat={chat}
          page={page}
          shown={screen.shown}
          onBack={onBack}
          onClose={onClose}
          onNew={() => start()}
          onEarlier={() => go({ name: 'earlier' })}
        />
      )}
      {screen.name === 'write' && (
        <PreChatForm
          until={waiting}
          state={state}
          chat={chat}
          onBack={onBack}
          onClose={onClose}
          locale={page.locale}
          onSent={() => go({ name: 'talk', shown: { next: true } })}
        />
      )}
      {screen.name === 'earlier' && (
        <EarlierConversations
          until={waiting}
          state={state}
          chat={chat}
          onBack={onBack}
          onClose={onClose}
          onPick={key => go({ name: 'talk', shown: { with: key } })}
        />
      )}
    </div>
  )
}

/** A closed site asks where to answer; an open one asks for its fields once, before a visitor's first message. */
export function needsForm({ site, conversation, hasEarlier }: ChatState): boolean {
  if (!site.isOpen && !site.hasBot) return true
  const isFirst = conversation === null && !hasEarlier
  return isFirst && (site.appearance.fields?.length ?? 0) > 0
}

function Waiting(props: { title: string; onBack: () => void; onClose: () => void }) {
  return (
    <>
      <Header {...props} />
      <div class="lines" aria-hidden="true">
        <i />
        <i />
        <i />
      </div>
    </>
  )
}
