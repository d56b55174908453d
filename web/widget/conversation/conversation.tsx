import type { RefObject } from 'preact'
import { useEffect, useMemo, useRef, useState } from 'preact/hooks'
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
import { Composer } from './composer.tsx'
import { ConnectionBanner } from './connection-banner.tsx'
import { canChangeEmail, EmailRequest, needsEmail } from './email-request.tsx'
import { ConversationMenu, EndedActions, EndQuestion } from './ending.tsx'
import { HandoffButton } from './handoff-button.tsx'
import { Log } from './log.tsx'
import './conversation.css'
import { useFiles } from '../../ui/use-files.ts'
import { formOf, type Target, targetOf } from './target.ts'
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
  const field = useRef<HTMLTextAreaElement>(null)
  const { target, setTarget, onTarget } = useTarget(chat, state, thread, field)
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
  const emailForm = useEmailForm(chat, state, moveFocus)
  const [isEnding, setEnding] = useState(false)
  useEffect(() => setEnding(false), [hasEnded])
  const answerEnding = (isConfirmed: boolean) => {
    if (isConfirmed) chat.endConversation()
    setEnding(false)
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
              page={page}
              transcript={transcript}
              hasEnded={hasEnded}
              onEarlier={onEarlier}
              hasEmail={!!state.email}
              onChangeEmail={emailForm.isAllowed ? emailForm.open : null}
              onEnd={() => setEnding(true)}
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
        onChangeEmail={emailForm.open}
        isEmailAdded={emailForm.isAdded}
      />
      {state.forms?.changedEmail && emailForm.isAllowed && (
        <EmailRequest
          isAutomatic={state.site.emailsReplies === true}
          form={state.forms.changedEmail}
          onInput={emailForm.type}
          onSave={emailForm.finish}
          change={{ takesFocus: emailForm.takesFocus, onCancel: () => emailForm.finish() }}
        />
      )}
      {isEnding && !hasEnded && <EndQuestion onEnd={() => answerEnding(true)} onCancel={() => answerEnding(false)} />}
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

/** The form with which a visitor adds or corrects their address at any time. */
function useEmailForm(chat: ChatActions, state: ChatState, onClosed: () => void) {
  const [takesFocus, setTakesFocus] = useState(false)
  const [isAdded, setAdded] = useState(false)
  const type = (email: string) => chat.setForm('changedEmail', { email })
  const open = () => {
    if (!state.forms?.changedEmail) type(state.email ?? '')
    setTakesFocus(true)
  }
  const finish = (email?: string) => {
    if (email && !state.email) setAdded(true)
    if (email && email !== state.email) chat.about({ email }, true)
    chat.setForm('changedEmail')
    setTakesFocus(false)
    onClosed()
  }
  return { isAllowed: canChangeEmail(state) || needsEmail(state), takesFocus, isAdded, type, open, finish }
}

function useTarget(
  chat: ChatActions,
  state: ChatState,
  thread: readonly TimelineItem[],
  field: RefObject<HTMLTextAreaElement | null>,
) {
  const [picks, setPicks] = useState(0)
  const setTarget = (next: Target | null) => chat.setForm('target', next ? formOf(next, chat.state) : undefined)
  const onTarget = useRef((kind: Target['kind'], item: MessageItem) => {
    setTarget({ kind, item, text: kind === 'edit' ? item.text : '' })
    setPicks(count => count + 1)
  }).current
  // A restored target must not take the focus from the host page.
  useEffect(() => {
    if (picks > 0) field.current?.focus()
  }, [picks])
  // The reply was never written, or was sent after its uploads while this screen was closed.
  useEffect(() => {
    if (state.forms?.target?.kind === 'reply' && !state.draft && state.uploads.length === 0) setTarget(null)
  }, [])
  return { target: targetOf(state, thread), setTarget, onTarget }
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
