import { useMemo, useRef, useState } from 'preact/hooks'
import type { ChatActions } from '../../protocol/actions.ts'
import type { HostState } from '../../protocol/host.ts'
import type { ChatState, Conversation, MessageItem, TimelineItem } from '../../protocol/state.ts'
import { lock, upload } from '../../ui/action-icons.ts'
import { Avatar } from '../../ui/avatar.tsx'
import { BotAvatar, BotBadge, botName } from '../../ui/bot.tsx'
import { Icon } from '../../ui/icon.tsx'
import { last } from '../../ui/list.ts'
import { sanitizeName } from '../../ui/text.ts'
import { useTranslator } from '../../ui/translator.ts'
import { agentName } from '../agent-name.ts'
import { takesFocus } from '../focus.ts'
import { Header } from '../header.tsx'
import { nextConversationAnchor, type ThreadAnchor, threadAt, unreadAnchor } from './anchor.ts'
import { Composer, type Target } from './composer.tsx'
import { ConnectionBanner } from './connection-banner.tsx'
import { canChangeEmail, EmailRequest } from './email-request.tsx'
import { ConversationMenu, EndedActions } from './ending.tsx'
import { HandoffButton } from './handoff-button.tsx'
import { Log } from './log.tsx'
import './conversation.css'
import { useFiles } from '../../ui/use-files.ts'
import { useTranscript } from './use-transcript.ts'

/** Selects the conversation to show. Each new `next` object starts an empty one. For `unread`, see `unreadAnchor`. */
export type ConversationSelection = { next: true } | 'unread' | Exclude<ThreadAnchor, { after: string | null }>

interface ConversationScreenProps {
  state: ChatState
  chat: ChatActions
  page: HostState
  shown: ConversationSelection
  onBack: () => void
  onClose: () => void
  onNew: () => void
  onEarlier: () => void
}

/** Shows one conversation: its header, its log and the composer. */
export function ConversationScreen({
  state,
  chat,
  page,
  shown,
  onBack,
  onClose,
  onNew,
  onEarlier,
}: ConversationScreenProps) {
  const t = useTranslator()
  // The anchor is fixed when the selection is made, so that later items do not change which conversation is shown.
  const selected = useMemo(
    () => ({ anchor: anchorOf(shown, chat.state), session: chat.state.visitor?.session }),
    [shown],
  )
  const session = state.visitor?.session
  selected.session ??= session
  // After a sign-in, the anchor's key belongs to another session.
  const thread = threadAt(state.items, selected.session === session ? selected.anchor : 'newest')
  const conversation = conversationOf(state, thread)
  const hasEnded = last(thread)?.kind === 'ended'
  const isNewest = last(thread) === last(state.items)
  const isStopped = state.refused === 'encryption'
  const [target, setTarget] = useState<Target | null>(null)
  const onTarget = useRef((kind: Target['kind'], item: MessageItem) => setTarget({ kind, item })).current
  const field = useRef<HTMLTextAreaElement>(null)
  const files = useFiles(chat, state.uploads)
  const transcript = useTranscript(chat, state)
  const agent = conversation?.agent ?? null
  const bot = conversation?.bot
  // For a control that is about to disappear. On a phone, focusing the composer would open the keyboard.
  const moveFocus = () =>
    ((!page.isFullScreen && field.current) || document.querySelector<HTMLElement>('.log'))?.focus()
  const handOff = () => {
    chat.handOff()
    moveFocus()
  }
  const [isChangingEmail, setChangingEmail] = useState(false)
  const changeEmail = () => setChangingEmail(true)
  const finishChange = (email?: string) => {
    if (email && email !== state.email) chat.about({ email }, true)
    setChangingEmail(false)
    moveFocus()
  }
  const team = state.site.teams.find(each => each.team === conversation?.team)
  // If the agent has no name, the title is already the site's name, so the subtitle does not repeat it.
  const subtitle = hasEnded
    ? t('end.state')
    : team
      ? sanitizeName(team.name)
      : agent?.name && agentName(null, state.site, t)

  return (
    <main class={`conversation ${files.isOver ? 'is-dropping' : ''}`} {...(hasEnded || isStopped ? {} : files.drop)}>
      <Header
        title={bot ? botName(bot) : agentName(agent, state.site, t)}
        subtitle={bot && !hasEnded ? <BotBadge /> : subtitle}
        avatars={
          bot ? (
            <BotAvatar size={36} />
          ) : agent ? (
            <Avatar
              size={36}
              id={agent.agent}
              name={agent.name}
              picture={agent.picture}
              isOnline={!hasEnded && isNewest && state.isAgentOnline === true}
            />
          ) : (
            <span class="avatars">
              {state.site.agents.slice(0, state.site.appearance.hide_agents ? 0 : 2).map(each => (
                <Avatar key={each.agent} id={each.agent} name={each.name} picture={each.picture} />
              ))}
            </span>
          )
        }
        menu={
          conversation && (
            <ConversationMenu
              chat={chat}
              page={page}
              transcript={transcript}
              hasEnded={hasEnded}
              onEarlier={onEarlier}
              onChangeEmail={canChangeEmail(state) ? changeEmail : null}
            />
          )
        }
        onBack={onBack}
        onClose={onClose}
        takesFocus={takesFocus(page) && (page.isFullScreen || hasEnded)}
      />
      {state.isEncrypted && !isStopped && (
        <p class="status-notice">
          <Icon path={lock} size={14} />
          {t('e2e.on')}
        </p>
      )}
      <ConnectionBanner connection={state.connection} isUnavailable={state.isUnavailable} />
      <div role="status">{transcript.notice && <p class="status-notice">{t(transcript.notice)}</p>}</div>
      <Log
        state={state}
        chat={chat}
        thread={thread}
        conversation={conversation}
        isNewest={isNewest}
        isOpen={page.view === 'open'}
        onTarget={onTarget}
        field={page.isFullScreen ? null : field}
        onPickFile={files.pick}
        onChangeEmail={changeEmail}
      />
      {isChangingEmail && canChangeEmail(state) && (
        <EmailRequest
          isAutomatic={state.site.emailsReplies === true}
          onSave={finishChange}
          change={{ email: state.email ?? '', onCancel: () => finishChange() }}
        />
      )}
      {conversation?.state === 'bot' && <HandoffButton onHandOff={handOff} />}
      {isStopped ? (
        <p class="network stopped" role="alert">
          {t('e2e.stopped')}
        </p>
      ) : hasEnded ? (
        <EndedActions transcript={transcript} onNew={onNew} />
      ) : (
        <Composer
          field={field}
          state={state}
          chat={chat}
          page={page}
          files={files}
          target={target}
          onTarget={setTarget}
        />
      )}
      {files.isOver && (
        <p class="drop-zone">
          <Icon path={upload} />
          {t('file.drop')}
        </p>
      )}
    </main>
  )
}

function anchorOf(shown: ConversationSelection, state: ChatState): ThreadAnchor {
  if (shown === 'unread') return unreadAnchor(state)
  return typeof shown === 'object' && 'next' in shown ? nextConversationAnchor(state.items) : shown
}

/** Finds the thread's conversation. The newest one may have started before the first loaded item. */
function conversationOf(state: ChatState, thread: readonly TimelineItem[]): Conversation | null {
  const keys = new Set(thread.map(item => item.key))
  const found = state.conversations.find(each => keys.has(each.key))
  if (found) return found
  const isNewest = thread.some(item => item.kind !== 'prompt') && last(thread) === last(state.items)
  return isNewest ? state.conversation : null
}
