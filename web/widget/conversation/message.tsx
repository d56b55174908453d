import type { ChatActions } from '../../protocol/actions.ts'
import type { MessageItem } from '../../protocol/state.ts'
import { check, checks, clock } from '../../ui/action-icons.ts'
import { Avatar } from '../../ui/avatar.tsx'
import { BotAvatar } from '../../ui/bot.tsx'
import { FileView } from '../../ui/file-view.tsx'
import { Icon } from '../../ui/icon.tsx'
import { isEmojiOnly } from '../../ui/links.ts'
import { Markdown } from '../../ui/markdown.tsx'
import { memo } from '../../ui/memo.ts'
import { openMenuByTap } from '../../ui/menu.tsx'
import { RichText } from '../../ui/rich-text.tsx'
import { SendFailure } from '../../ui/send-failure.tsx'
import { sanitizeName } from '../../ui/text.ts'
import { timeFormats } from '../../ui/times.ts'
import { useTranslator } from '../../ui/translator.ts'
import { BotLabel } from './bot-label.tsx'
import { Choices } from './choices.tsx'
import { MessageMenu } from './message-menu.tsx'
import { pendingMessageText } from './pending-text.ts'
import type { Target } from './target.ts'
import type { BubbleItem } from './thread.ts'

interface MessageProps {
  item: BubbleItem
  isFirst: boolean
  isLast: boolean
  showsTime: boolean
  showsDelivery: boolean
  /** The author's name. */
  name: string
  /** The text that the message replies to. */
  quoted: string | undefined
  /** The choice that the visitor picked. */
  picked: string | null
  /** The message's choices are still active, so they are shown above the composer. */
  hasOpenChoices: boolean
  /** The message is unencrypted, although the chat is encrypted. */
  isUnencrypted: boolean
  isOffline: boolean
  isDeviceOffline: boolean
  isUnavailable: boolean
  chat: ChatActions
  onTarget: (kind: Target['kind'], item: MessageItem) => void
}

export const Message = memo((props: MessageProps) => {
  const { item, name, isLast } = props
  const t = useTranslator()
  const isMine = item.from === 'visitor'
  const classes = `${isMine ? 'me' : 'they'}${props.isFirst ? ' is-first' : ''}${isLast ? ' is-last' : ''}`
  const at = timeFormats(t.locale).clock(item.at)
  const bot = item.kind === 'message' ? item.bot : undefined
  return (
    <li class={`message ${classes}`}>
      <span class="sr-only">{`${sanitizeName(name)}, ${at}: `}</span>
      {bot && props.isFirst && <BotLabel bot={bot} />}
      <div class="message-row">
        {bot && isLast && <BotAvatar size={28} />}
        {!isMine && !bot && isLast && (
          <Avatar size={28} id={item.agent?.agent} name={avatarName(item, name)} picture={item.agent?.picture} />
        )}
        {/* biome-ignore lint/a11y: a tap replaces hover on phones, and keyboard users have the menu button */}
        <div class="message-parts" title={at} onClick={openMenuByTap}>
          {item.kind === 'message' && <MessageBody item={item} quoted={props.quoted} />}
          {item.kind === 'prompt' && (
            <p class="bubble">
              <RichText text={item.text} />
            </p>
          )}
          {item.kind === 'message' && <Reactions item={item} chat={props.chat} />}
          {item.kind === 'message' && item.seq !== null && !item.isRecalled && (
            <MessageMenu item={item} chat={props.chat} onTarget={props.onTarget} />
          )}
        </div>
      </div>
      {item.kind === 'message' && item.choices.length > 0 && !item.isRecalled && !props.hasOpenChoices && (
        <Choices choices={item.choices} picked={props.picked} />
      )}
      {props.isUnencrypted && <p class="message-status">{t('e2e.plain')}</p>}
      <MessageFooter {...props} />
    </li>
  )
})

const avatarName = (item: BubbleItem, name: string) =>
  item.kind === 'prompt' ? name : item.from === 'agent' ? (item.agent?.name ?? null) : name

function MessageBody({ item, quoted }: { item: MessageItem; quoted: string | undefined }) {
  const t = useTranslator()
  if (item.isRecalled) return <p class="bubble is-recalled">{t('chat.recalled')}</p>
  if (item.encryption === 'unreadable') return <p class="bubble is-recalled">{t('e2e.unreadable')}</p>
  // One image with a text, such as a product, is shown as a single card.
  const isCard = item.files.length === 1 && Boolean(item.files[0]?.image && item.text)
  const files = item.files.map(file => <FileView key={file.id} file={file} isCard={isCard} />)
  const text = item.text && (
    <div class={isEmojiOnly(item.text) && !quoted && !isCard ? 'large-emoji' : 'bubble'}>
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
  )
  return isCard ? (
    <div class="picture-card">
      {files}
      {text}
    </div>
  ) : (
    <>
      {files}
      {text}
    </>
  )
}

function Reactions({ item, chat }: { item: MessageItem; chat: ChatActions }) {
  const t = useTranslator()
  if (item.reactions.length === 0) return null
  return (
    <p class="reactions">
      {item.reactions.map(({ emoji, isMine, isTheirs }) => (
        <button
          type="button"
          key={emoji}
          aria-pressed={isMine}
          aria-label={t('message.react', { emoji })}
          onClick={() => item.seq !== null && chat.react(item.seq, emoji, !isMine)}
        >
          {emoji}
          {isMine && isTheirs && <span class="numeric">{' 2'}</span>}
        </button>
      ))}
    </p>
  )
}

/** Shows a message's time, and the delivery state of the visitor's newest message. */
function MessageFooter({
  item,
  showsDelivery,
  showsTime,
  isOffline,
  isDeviceOffline,
  isUnavailable,
  chat,
}: MessageProps) {
  const t = useTranslator()
  const at = timeFormats(t.locale).clock(item.at)
  if (item.kind === 'message' && item.delivery === 'failed') {
    return <SendFailure class="message-status" item={item} outbox={chat} />
  }
  if (item.kind === 'message' && showsDelivery && item.delivery) {
    const isSending = item.delivery === 'sending'
    const pending = pendingMessageText(isOffline || isUnavailable, isDeviceOffline)
    const statusKey = isSending ? pending : item.delivery === 'read' ? 'chat.read' : 'chat.delivered'
    return (
      <p class={`message-status ${isSending && !isOffline ? 'delayed' : ''}`}>
        <Icon path={isSending ? clock : item.delivery === 'read' ? checks : check} size={14} />
        {t(statusKey)}
        {!isSending && <time>{at}</time>}
      </p>
    )
  }
  return showsTime ? (
    <p class="message-status">
      <time>{at}</time>
    </p>
  ) : null
}
