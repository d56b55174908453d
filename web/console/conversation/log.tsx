import { useRef } from 'preact/hooks'
import { botName } from '../../ui/bot.tsx'
import { useWords } from '../../ui/console-words.ts'
import { Markdown } from '../../ui/markdown.tsx'
import { closeOpenMarks, plainTextOf } from '../../ui/markdown-parser.ts'
import { MessageLog } from '../../ui/message-log.tsx'
import { shortName } from '../../ui/names.ts'
import { RichText } from '../../ui/rich-text.tsx'
import { timeFormats } from '../../ui/times.ts'
import { useScroll } from '../../ui/use-scroll.ts'
import type { Conversation, ConversationState } from '../desk/conversation.ts'
import type { MessageItem } from '../desk/timeline.ts'
import { type EmailPage, emailOf, partsOf, useEmails, withoutSubjectLines } from '../email-cards/emails.ts'
import { useDesk, useScreen } from '../use-screen.ts'
import { ActivityRow } from './activity-row.tsx'
import { AlwaysAllowed, EmailCard, MergedHistory, SideConversation } from './lazy-parts.ts'
import './log.css'
import { Message } from './message.tsx'
import { buildThread } from './thread.ts'
import { type MessageTarget, useFoundMessage } from './use-found-message.ts'
import { type History, useHistories } from './use-histories.ts'

interface LogProps {
  conversation: Conversation
  state: ConversationState
  name: string
  target: MessageTarget
  /** The sessions of the ticket's side conversations. */
  sides: readonly string[]
  onCanned: (text: string) => void
}

/** Shows the messages and events of a session, oldest first. */
export function Log(props: LogProps) {
  const { conversation, state, name, target } = props
  const t = useWords()
  const { me } = useDesk()
  const { items, visitorDraft, botDraft } = state
  const screen = useScreen()
  const emails = useEmails(state)
  const histories = useHistories(state, props.sides)
  const isSide = screen.desk.tickets.get(state.session)?.side === true
  const last = items.at(-1)
  const isJustSent = last?.kind !== 'activity' && last?.delivery === 'sending'
  const requestedBefore = useRef<string | undefined>(undefined)
  const scroll = useScroll(items[0]?.key, last?.key, isJustSent, () => {
    // Request each page only once, however often the log renders.
    if (!state.hasEarlier || state.isLoading || requestedBefore.current === items[0]?.key) return
    requestedBefore.current = items[0]?.key
    void conversation.loadEarlier()
  })
  const found = useFoundMessage(conversation, target, scroll)
  return (
    <MessageLog
      scroll={scroll}
      isLoading={state.isLoading}
      status={visitorDraft !== null && t('conversation.visitor_typing')}
      jumpLabel={t('conversation.new_messages')}
    >
      {state.view && items.length === 0 && <li class="activity">{t('conversation.empty')}</li>}
      <LogRows {...props} emails={emails} found={found} histories={histories} isSide={isSide} />
      {emails?.thread?.always_allowed && <AlwaysAllowed session={state.session} canChange={me.role !== 'viewer'} />}
      {botDraft && (
        <li class="message me is-draft" aria-hidden="true" inert>
          <div class="message-bubble">{botDraft.text ? <Markdown text={closeOpenMarks(botDraft.text)} /> : '…'}</div>
          <p class="meta">{t('conversation.typing_named', { name: botName(botDraft.bot) })}</p>
        </li>
      )}
      {visitorDraft !== null && (
        <li class="message they is-draft" aria-hidden="true">
          <div class="message-bubble">
            {visitorDraft ? <RichText text={visitorDraft} /> : '…'}
            <i class="caret" />
          </div>
          <p class="meta">{t('conversation.typing_named', { name: shortName(name) })}</p>
        </li>
      )}
    </MessageLog>
  )
}

interface LogRowsProps extends Omit<LogProps, 'target' | 'sides'> {
  emails: EmailPage | null
  /** The seq of the message to highlight. */
  found?: number | undefined
  histories?: readonly History[]
  /** The rows belong to a merged or side conversation, so they cannot be answered here. */
  isMerged?: boolean
  isSide?: boolean
}

/** The rows of one session. Merged and side conversations appear where they were merged or started. */
export function LogRows({
  conversation,
  state,
  name,
  emails,
  found,
  histories = [],
  isMerged = false,
  isSide = false,
  onCanned,
}: LogRowsProps) {
  const t = useWords()
  const { me, people, attributes } = useDesk()
  const screen = useScreen()
  const { items } = state
  const canWrite = !isMerged && (conversation.isMine || (Boolean(state.view?.link) && screen.can('reply')))
  const isEmail = state.view?.channel === 'email'
  const rows = isEmail
    ? buildThread(withoutSubjectLines(items, emails), me.agent).filter(({ kind }) => kind !== 'day')
    : buildThread(items, me.agent)
  const bySeq = new Map(items.map(item => [item.seq, item]))
  const quotedBy = ({ replyTo }: MessageItem) => {
    if (replyTo === null) return undefined
    const quoted = bySeq.get(replyTo)
    if (!quoted || quoted.kind === 'activity') return t('conversation.earlier_message')
    return plainTextOf(quoted) || quoted.files[0]?.name
  }
  const shared = { people, me: me.agent, visitor: name, showsDay: isEmail }
  const elements = rows.map(row => {
    if (row.kind === 'day') {
      return (
        <li key={row.key} class="day">
          {timeFormats(t.locale).day(row.at)}
        </li>
      )
    }
    if (row.kind === 'activity')
      return <ActivityRow key={row.key} {...shared} item={row.item} attributes={attributes} />
    const { item, isLast, showsDeliveryState } = row
    const email = emailOf(emails, item.seq)
    const props = {
      ...shared,
      item,
      isLast,
      showsDeliveryState,
      quoted: quotedBy(item),
      email,
      conversation,
      canWrite,
      isMerged,
      link: state.view?.link,
      isUnencrypted: state.isEncrypted === true && item.seq !== null && !item.encryption,
      isHighlighted: item.seq === found,
      onCanned,
    }
    if (!isEmail || item.kind !== 'message') return <Message key={row.key} {...props} />
    const parts = partsOf(item, email, items)
    if (item !== parts.at(-1)) return null
    return (
      <EmailCard
        key={row.key}
        {...props}
        isHighlighted={parts.some(({ seq }) => seq === found)}
        parts={parts}
        items={items}
        thread={emails?.thread}
        isSide={isSide}
      />
    )
  })
  // Newest first, so that the earlier positions stay valid.
  for (const history of [...histories].sort((a, b) => b.at - a.at)) {
    const { session, kind } = history
    const position = rows.filter(row => (row.kind === 'day' ? row.at : row.item.at) <= history.at).length
    elements.splice(
      position,
      0,
      kind === 'side' ? (
        <SideConversation key={session} session={session} customer={name} head={state.view?.head} />
      ) : (
        <MergedHistory key={session} history={history} />
      ),
    )
  }
  return <>{elements}</>
}
