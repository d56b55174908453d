import { useState } from 'preact/hooks'
import type { ChannelLink, Person } from '../../api/types.ts'
import { canEdit, canRecall } from '../../protocol/message-changes.ts'
import { check, checks, clock, more, pen, reply, undo } from '../../ui/action-icons.ts'
import { botName } from '../../ui/bot.tsx'
import { bolt, globe } from '../../ui/console-icons.ts'
import { type ConsoleTranslator, useWords } from '../../ui/console-words.ts'
import { FileView } from '../../ui/file-view.tsx'
import { Icon } from '../../ui/icon.tsx'
import { isEmojiOnly } from '../../ui/links.ts'
import { Markdown } from '../../ui/markdown.tsx'
import { memo } from '../../ui/memo.ts'
import { MenuButton, MenuItem, openMenuByTap } from '../../ui/menu.tsx'
import { personName, shortName } from '../../ui/names.ts'
import { RichText } from '../../ui/rich-text.tsx'
import { SendFailure } from '../../ui/send-failure.tsx'
import { sanitizeName } from '../../ui/text.ts'
import { timeFormats } from '../../ui/times.ts'
import type { Conversation } from '../desk/conversation.ts'
import type { MessageItem } from '../desk/timeline.ts'
import { authorOf, type Email } from '../email-cards/emails.ts'
import { formatFutureTime } from '../format-time.ts'
import { useScreen } from '../use-screen.ts'
import { BotFooter, DeliveryState, ReplyEmail, Translation, TrimmedContent } from './lazy-parts.ts'
import { Note } from './note.tsx'

export interface MessageProps {
  item: MessageItem
  isLast: boolean
  /** Whether to show the delivery state, which only the agent's newest message has. */
  showsDeliveryState: boolean
  people: readonly Person[]
  me: string
  visitor: string
  quoted: string | undefined
  /** The email that this message is a part of. */
  email: Email | undefined
  conversation: Conversation
  canWrite: boolean
  /** Messages on a messaging platform cannot be edited, unsent or reacted to. */
  link: ChannelLink | null | undefined
  /** Whether this message is the search result or mention that the agent opened. */
  isHighlighted: boolean
  /** Whether this is an unencrypted message in an encrypted conversation. */
  isUnencrypted: boolean
  /** Whether it belongs to a merged conversation, and not to the open one. */
  isMerged: boolean
  /** Whether its time names the day, in a log without date separators. */
  showsDay: boolean
  onCanned: (text: string) => void
}

export const Message = memo((props: MessageProps) => {
  const { item, isHighlighted } = props
  const t = useWords()
  const [isTranslated, setTranslated] = useState(false)
  const name = authorName(props, t)
  const at = props.showsDay ? formatFutureTime(item.at, t) : timeFormats(t.locale).clock(item.at)
  const screenReaderLabel = <span class="sr-only">{`${name}, ${at}: `}</span>
  if (item.kind === 'note') {
    const { conversation, people, me } = props
    return (
      <Note
        item={item}
        conversation={conversation}
        people={people}
        author={name}
        time={at}
        isMine={item.agent === me}
        isHighlighted={isHighlighted}
        isUnencrypted={props.isUnencrypted}
      />
    )
  }
  const side = item.from === 'visitor' ? 'they' : 'me'
  return (
    <li
      id={props.isMerged ? undefined : `said-${item.seq}`}
      class={`message ${side} ${item.kind === 'prompt' ? 'is-prompt' : ''} ${item.bot ? 'is-bot' : ''} ${isHighlighted ? 'highlighted' : ''}`}
      aria-current={isHighlighted || undefined}
    >
      {screenReaderLabel}
      {/* biome-ignore lint/a11y: a tap replaces hover on phones, and keyboard users have the menu button */}
      <div class="message-parts" title={at} onClick={openMenuByTap}>
        <MessageBody item={item} quoted={props.quoted} />
        {item.seq !== null && !item.isRecalled && item.kind === 'message' && props.canWrite && (
          <MessageMenu
            item={item}
            conversation={props.conversation}
            isMine={item.agent === props.me}
            isLinked={Boolean(props.link)}
            onTranslate={() => setTranslated(true)}
            onCanned={props.onCanned}
          />
        )}
      </div>
      {item.trimmed && !item.isRecalled && <TrimmedContent text={item.trimmed} />}
      {isTranslated && item.text && (
        <Translation session={props.conversation.session} text={item.text} onClose={() => setTranslated(false)} />
      )}
      <Reactions item={item} conversation={props.conversation} canWrite={props.canWrite && !props.link} />
      {props.isUnencrypted && <p class="meta">{t('e2e.plain')}</p>}
      <MessageFooter {...props} name={name} at={at} />
      {!props.link && !item.isRecalled && (item.emailed || item.isUnread) && (
        <ReplyEmail item={item} conversation={props.conversation} visitor={props.visitor} />
      )}
      {item.outbound && (
        <DeliveryState
          item={item}
          conversation={props.conversation}
          link={props.link}
          author={item.bot ? '' : item.agent === props.me ? at : `${shortName(name)} · ${at}`}
        />
      )}
    </li>
  )
})

export function authorName({ item, people, me, visitor, email }: MessageProps, t: ConsoleTranslator): string {
  if (item.from === 'visitor') return (email && authorOf(email)) || visitor
  if (item.bot) return `${botName(item.bot)} (${t('chat.bot')})`
  // Only an email from a mail program has a Message-ID of its own.
  if (item.from === 'system' && email?.message_id && email.author) return authorOf(email)
  if (item.from === 'system') return sanitizeName(item.name ?? '') || t('conversation.system')
  return item.agent === me ? t('activity.you') : personName(people, item.agent)
}

function MessageBody({ item, quoted }: { item: MessageItem; quoted: string | undefined }) {
  const t = useWords()
  if (item.isRecalled) return <p class="message-bubble is-recalled">{t('chat.recalled')}</p>
  if (item.encryption === 'unreadable') return <p class="message-bubble is-recalled">{t('e2e.unreadable')}</p>
  return (
    <>
      {item.files.length > 0 && (
        <div class="attachments">
          {item.files.map(file => (
            <FileView key={file.id} file={file} />
          ))}
        </div>
      )}
      {(item.text || quoted) && (
        <div class={isEmojiOnly(item.text) && !quoted ? 'large-emoji' : 'message-bubble'}>
          {quoted && (
            <blockquote class="quote" dir="auto">
              {quoted.slice(0, 200)}
            </blockquote>
          )}
          {item.bot || item.from === 'agent' ? (
            <Markdown text={item.text} isTyped={!item.bot} />
          ) : (
            <RichText text={item.text} />
          )}
          {item.isEdited && <small class="edited"> {t('chat.edited')}</small>}
        </div>
      )}
      {item.choices.length > 0 && (
        <p class="choices" dir="auto">
          {item.choices.map(choice => (
            <span key={choice}>{choice}</span>
          ))}
        </p>
      )}
    </>
  )
}

const REACTIONS = ['👍', '❤️', '😂', '🎉', '😮', '😢']

interface MessageMenuProps {
  item: MessageItem
  conversation: Conversation
  isMine: boolean
  isLinked: boolean
  onTranslate: () => void
  onCanned: (text: string) => void
}

function MessageMenu({ item, conversation, isMine, isLinked, onTranslate, onCanned }: MessageMenuProps) {
  const t = useWords()
  const screen = useScreen()
  const { seq } = item
  if (seq === null) return null
  const isOn = (emoji: string) => item.reactions.some(each => each.emoji === emoji && each.byAgent)
  return (
    <MenuButton label={t('message.actions')} icon={more} class="message-menu">
      {() => (
        <>
          {!isMine && !isLinked && (
            <div class="menu-emoji" role="presentation">
              {REACTIONS.map(emoji => (
                <button
                  type="button"
                  key={emoji}
                  role="menuitemcheckbox"
                  aria-checked={isOn(emoji)}
                  aria-label={t('message.react', { emoji })}
                  tabIndex={-1}
                  onClick={() => conversation.sendAction({ react: { of: seq, emoji, on: !isOn(emoji) } })}
                >
                  {emoji}
                </button>
              ))}
            </div>
          )}
          <MenuItem icon={reply} onPick={() => screen.composer?.quote(item)}>
            {t('message.reply')}
          </MenuItem>
          {item.from === 'visitor' && item.text && !item.encryption && screen.desk.assist.availability.isOn && (
            <MenuItem icon={globe} onPick={onTranslate}>
              {t('assist.translate_message')}
            </MenuItem>
          )}
          {item.from === 'agent' && item.text && (
            <MenuItem icon={bolt} onPick={() => onCanned(item.text)}>
              {t('personal_reply.save_as')}
            </MenuItem>
          )}
          {isMine && !isLinked && item.text && !conversation.isEncrypted && canEdit(item) && (
            <MenuItem icon={pen} onPick={() => screen.composer?.edit(item)}>
              {t('message.edit')}
            </MenuItem>
          )}
          {isMine && !isLinked && canRecall(item) && (
            <MenuItem icon={undo} onPick={() => conversation.sendAction({ recall: { of: seq } })}>
              {t('message.recall')}
            </MenuItem>
          )}
        </>
      )}
    </MenuButton>
  )
}

function Reactions({
  item,
  conversation,
  canWrite,
}: {
  item: MessageItem
  conversation: Conversation
  canWrite: boolean
}) {
  const t = useWords()
  const { seq } = item
  if (item.reactions.length === 0 || seq === null) return null
  return (
    <p class="reactions">
      {item.reactions.map(({ emoji, byAgent, byVisitor }) => (
        <button
          type="button"
          key={emoji}
          disabled={!canWrite}
          aria-pressed={byAgent}
          aria-label={t('message.react', { emoji })}
          onClick={() => conversation.sendAction({ react: { of: seq, emoji, on: !byAgent } })}
        >
          {emoji}
          {byAgent && byVisitor && <span class="numeric"> 2</span>}
        </button>
      ))}
    </p>
  )
}

export function MessageFooter(props: MessageProps & { name: string; at: string }) {
  const { item, isLast, showsDeliveryState, name, at, me } = props
  const t = useWords()
  if (item.delivery === 'failed') return <SendFailure class="meta" item={item} outbox={props.conversation} />
  if (item.delivery === 'sending') {
    return (
      <p class="meta delayed">
        <Icon path={clock} size={14} />
        {t('chat.sending')}
      </p>
    )
  }
  if (item.bot) return <BotFooter bot={item.bot} record={item.record} at={at} />
  if (item.outbound || (!isLast && !showsDeliveryState)) return null
  const promptLabel =
    item.kind === 'prompt' ? ` · ${t(item.agent ? 'conversation.invitation' : 'conversation.sent_by_trigger')}` : ''
  if (showsDeliveryState) {
    return (
      <p class="meta">
        <Icon path={item.delivery === 'read' ? checks : check} size={14} />
        {t(item.delivery === 'read' ? 'chat.read' : item.isReceived ? 'chat.delivered' : 'chat.sent')} · {at}
      </p>
    )
  }
  return (
    <p class="meta" dir="auto">
      {item.agent === me ? at : `${shortName(name)} · ${at}${promptLabel}`}
    </p>
  )
}
