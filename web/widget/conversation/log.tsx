import type { RefObject } from 'preact'
import { useMemo, useRef, useState } from 'preact/hooks'
import type { ChatActions } from '../../protocol/actions.ts'
import type { ChatState, Conversation, MessageItem, TimelineItem } from '../../protocol/state.ts'
import { botName } from '../../ui/bot.tsx'
import { last } from '../../ui/list.ts'
import { plainTextOf } from '../../ui/markdown-parser.ts'
import { MessageLog } from '../../ui/message-log.tsx'
import { sanitizeName } from '../../ui/text.ts'
import { timeFormats } from '../../ui/times.ts'
import { useTranslator } from '../../ui/translator.ts'
import { agentName } from '../agent-name.ts'
import { TeamChoice } from '../team-choice.tsx'
import { Choices } from './choices.tsx'
import { FailedUpload } from './failed-upload.tsx'
import type { Target } from './target.ts'
import './log.css'
import { useScroll } from '../../ui/use-scroll.ts'
import { Greeting } from './greeting.tsx'
import { Message } from './message.tsx'
import { Notice } from './notice.tsx'
import { LongWait, QueuePosition } from './queue-position.tsx'
import { Rating } from './rating.tsx'
import { type BubbleItem, openChoices, rowsOf } from './thread.ts'
import { BotTyping, Typing } from './typing.tsx'
import { useDeviceOffline } from './use-device-offline.ts'
import { useLongWait } from './use-long-wait.ts'
import { useMarkRead } from './use-mark-read.ts'

interface LogProps {
  state: ChatState
  chat: ChatActions
  thread: readonly TimelineItem[]
  conversation: Conversation | null
  isNewest: boolean
  isOpen: boolean
  onTarget: (kind: Target['kind'], item: MessageItem) => void
  /** Gets the focus when a choice's button disappears. It is null on phones, where focusing would open the keyboard. */
  field: RefObject<HTMLTextAreaElement | null> | null
  onPickFile: () => void
  onChangeEmail: () => void
  /** The visitor has just added an address through the menu, so they are shown where replies go. */
  isEmailAdded: boolean
}

export function Log(props: LogProps) {
  const { state, chat, thread, conversation, isNewest } = props
  const t = useTranslator()
  const { day } = timeFormats(t.locale)
  const isDeviceOffline = useDeviceOffline()
  const firstUnread = useMarkRead(state, chat, thread, props.isOpen)
  const rows = useMemo(() => rowsOf(thread, firstUnread), [thread[0], last(thread), state.items, firstUnread])
  const bySeq = useMemo(() => new Map(state.items.map(item => [item.seq, item])), [state.items])
  const isComplete = thread[0] !== state.items[0] || !state.hasEarlier
  const loadEarlier = useEarlier(chat, !isComplete && state.connection === 'online')
  const scroll = useScroll(rows[0]?.key, last(rows)?.key, isJustSent(last(thread)), loadEarlier)
  const choices = isNewest ? openChoices(thread) : null
  const choose = (choice: string, replyTo: number) => {
    const { draft } = state
    if (!chat.send(choice, { replyTo })) return
    // Sending clears the draft, which has nothing to do with the choice, so it is restored.
    if (draft) chat.typing(draft)
    ;(props.field ?? scroll.log).current?.focus()
  }
  const typeEmail = (email: string) => chat.setForm('email', { email })
  const saveEmail = (email: string) => {
    chat.setForm('email')
    chat.about({ email }, true)
    ;(props.field ?? scroll.log).current?.focus()
  }
  const isNotHandoffChoice = (choice: string) => conversation?.state !== 'bot' || choice !== t('chat.handoff')
  const isWaiting = isNewest && conversation?.state === 'waiting'
  const isAssigned = isNewest && conversation?.state === 'open'
  const hasWaited = useLongWait(isWaiting || isAssigned, thread)
  const isLongWait = (hasWaited || props.isEmailAdded) && state.site.emailsReplies === true
  const typing = isNewest ? state.typing : null
  const botDraft = isNewest ? state.botDraft : null
  const typingName = botDraft ? botName(botDraft.bot) : typing && agentName(typing, state.site, t)
  const isEncrypted = state.isEncrypted === true || thread.some(item => 'encryption' in item)
  const failed = state.uploads.filter(upload => upload.state === 'failed')

  return (
    <MessageLog
      scroll={scroll}
      isLoading={state.isLoadingEarlier}
      status={typingName && t('chat.typing', { name: typingName })}
      jumpLabel={t('chat.new')}
    >
      {!isComplete && state.isLoadingEarlier && <li class="log-notice">{t('chat.loading')}</li>}
      {rows.length === 0 && <Greeting site={state.site} />}
      {rows.map(row => {
        if (row.kind === 'day') {
          return (
            <li key={row.key} class="log-notice day">
              {day(row.at)}
            </li>
          )
        }
        if (row.kind === 'new') {
          return (
            <li key={row.key} class="unread-divider">
              {t('chat.new')}
            </li>
          )
        }
        if (row.kind === 'notice') return <Notice key={row.key} item={row.item} name={nameFor(row.item, state, t)} />
        const quoted = quotedBy(row.item, bySeq)
        return (
          <Message
            key={row.key}
            item={row.item}
            isFirst={row.isFirst}
            isLast={row.isLast}
            showsTime={row.showsTime && !(typingName && row === last(rows))}
            showsDelivery={row.showsDelivery}
            name={nameFor(row.item, state, t)}
            quoted={quoted}
            isUnencrypted={isEncrypted && !('encryption' in row.item) && !isUnsent(row.item)}
            picked={row.picked}
            hasOpenChoices={choices !== null && choices.seq === row.item.seq}
            isOffline={state.connection === 'offline'}
            isDeviceOffline={isDeviceOffline}
            isUnavailable={state.isUnavailable}
            chat={chat}
            onTarget={props.onTarget}
          />
        )
      })}
      {failed.map(upload => (
        <FailedUpload key={upload.key} upload={upload} chat={chat} onPick={props.onPickFile} />
      ))}
      {typing && <Typing agent={typing} />}
      {botDraft && <BotTyping draft={botDraft} />}
      {isWaiting && (
        <QueuePosition
          state={state}
          onEmail={saveEmail}
          onTypeEmail={typeEmail}
          onChangeEmail={props.onChangeEmail}
          hasDelivered={thread.some(isDelivered)}
          isLongWait={isLongWait}
        />
      )}
      {isAssigned && isLongWait && (
        <LongWait state={state} onEmail={saveEmail} onTypeEmail={typeEmail} onChangeEmail={props.onChangeEmail} />
      )}
      {isNewest && conversation && (state.canRate || conversation.rating) && conversation.state === 'ended' && (
        <Rating chat={chat} conversation={conversation} saved={state.forms?.rating} canComment={!isEncrypted} />
      )}
      {state.site.canChooseTeam && thread.every(item => item.kind === 'prompt') && (
        <li class="current-choices">
          <TeamChoice teams={state.site.teams} chosen={state.team} onChoose={team => chat.setTeam(team)} />
        </li>
      )}
      {choices && (
        <li class="current-choices">
          <Choices
            choices={choices.choices.filter(isNotHandoffChoice)}
            onPick={choice => choose(choice, choices.seq)}
          />
        </li>
      )}
    </MessageLog>
  )
}

/** Returns the text that a message replies to. A picked choice needs no quote, because it is marked on the question. */
function quotedBy(item: BubbleItem, bySeq: Map<number | null, TimelineItem>): string | undefined {
  const quoted = item.kind === 'message' && item.replyTo ? bySeq.get(item.replyTo) : undefined
  return quoted?.kind === 'message' && !quoted.choices.includes(item.text) ? plainTextOf(quoted) : undefined
}

/** The log scrolls to a message that the visitor has just sent. */
const isJustSent = (item: TimelineItem | undefined) => item?.kind === 'message' && item.delivery === 'sending'

function nameFor(item: TimelineItem, state: ChatState, t: ReturnType<typeof useTranslator>): string {
  if (item.kind === 'message' && item.from === 'visitor') return t('chat.you')
  if (item.kind === 'message' && item.bot) return `${botName(item.bot)} (${t('chat.bot')})`
  if (item.kind === 'prompt' && item.name) return sanitizeName(item.name)
  return agentName('agent' in item ? item.agent : null, state.site, t)
}

const RETRY_MS = 3000

/** Loads earlier messages, one page at a time. */
function useEarlier(chat: ChatActions, isWanted: boolean) {
  const isLoading = useRef(false)
  const [, rerender] = useState(0)
  return () => {
    if (!isWanted || isLoading.current) return
    isLoading.current = true
    const finishLoading = () => {
      isLoading.current = false
      rerender(count => count + 1)
    }
    chat.loadEarlier().then(finishLoading, () => setTimeout(finishLoading, RETRY_MS))
  }
}

const isUnsent = (item: TimelineItem) =>
  item.kind === 'message' && (item.delivery === 'sending' || item.delivery === 'failed')

const isDelivered = (item: TimelineItem) =>
  item.kind === 'message' && (item.delivery === 'delivered' || item.delivery === 'read')
