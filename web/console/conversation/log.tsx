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
import { type EmailPage, emailOf, useEmails, withoutSubjectLines } from '../email-cards/emails.ts'
import { useDesk, useScreen } from '../use-screen.ts'
import { ActivityRow } from './activity-row.tsx'
import { AlwaysAllowed, MergedHistory } from './lazy-parts.ts'
import './log.css'
import { Message } from './message.tsx'
import { buildThread } from './thread.ts'
import { type MessageTarget, useFoundMessage } from './use-found-message.ts'
import { type History, useMergedHistories } from './use-merged-histories.ts'

interface LogProps {
  conversation: Conversation
  state: ConversationState
  name: string
  target: MessageTarget
  onCanned: (text: string) => void
}

/** Shows the messages and events of a session, oldest first. */
export function Log(props: LogProps) {
  const { conversation, state, name, target } = props
  const t = useWords()
  const { me } = useDesk()
  const { items, visitorDraft, botDraft } = state
  const screen = useScreen()
  const emails = useEmails(screen.desk.api, state)
  const histories = useMergedHistories(state)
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
      <LogRows {...props} emails={emails} found={found} histories={histories} />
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

interface LogRowsProps extends Omit<LogProps, 'target'> {
  emails: EmailPage | null
  /** The seq of the message to highlight. */
  found?: number | undefined
  histories?: readonly History[]
  /** The rows belong to a merged conversation, so they cannot be answered here. */
  isMerged?: boolean
}

/** The rows of one session. The history of a merged conversation stands where it was merged. */
export function LogRows({
  conversation,
  state,
  name,
  emails,
  found,
  histories = [],
  isMerged = false,
  onCanned,
}: LogRowsProps) {
  const t = useWords()
  const { me, people, attributes } = useDesk()
  const screen = useScreen()
  const { items } = state
  const canWrite = !isMerged && (conversation.isMine || (Boolean(state.view?.link) && screen.can('reply')))
  const rows = buildThread(state.view?.channel === 'email' ? withoutSubjectLines(items, emails) : items, me.agent)
  const bySeq = new Map(items.map(item => [item.seq, item]))
  const quotedBy = ({ replyTo }: MessageItem) => {
    if (replyTo === null) return undefined
    const quoted = bySeq.get(replyTo)
    if (!quoted || quoted.kind === 'activity') return t('conversation.earlier_message')
    return plainTextOf(quoted) || quoted.files[0]?.name
  }
  const elements = rows.map(row =>
    row.kind === 'day' ? (
      <li key={row.key} class="day">
        {timeFormats(t.locale).day(row.at)}
      </li>
    ) : row.kind === 'activity' ? (
      <ActivityRow key={row.key} item={row.item} people={people} attributes={attributes} me={me.agent} visitor={name} />
    ) : (
      <Message
        key={row.key}
        item={row.item}
        isLast={row.isLast}
        showsDeliveryState={row.showsDeliveryState}
        people={people}
        me={me.agent}
        visitor={name}
        quoted={quotedBy(row.item)}
        email={emailOf(emails, row.item.seq)}
        conversation={conversation}
        canWrite={canWrite}
        isMerged={isMerged}
        link={state.view?.link}
        isUnencrypted={state.isEncrypted === true && row.item.seq !== null && !row.item.encryption}
        isHighlighted={row.item.seq === found}
        onCanned={onCanned}
      />
    ),
  )
  // Newest first, so that the earlier positions stay valid.
  for (const history of [...histories].sort((a, b) => b.at - a.at)) {
    const position = rows.filter(row => (row.kind === 'day' ? row.at : row.item.at) <= history.at).length
    elements.splice(position, 0, <MergedHistory key={history.session} history={history} />)
  }
  return <>{elements}</>
}
