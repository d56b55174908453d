import { useRef, useState } from 'preact/hooks'
import type { FileInfo } from '../../protocol/state.ts'
import { clip, reply, warn } from '../../ui/action-icons.ts'
import { Avatar } from '../../ui/avatar.tsx'
import { eyeOff, pass, replyAll } from '../../ui/console-icons.ts'
import { FileView } from '../../ui/file-view.tsx'
import { Icon } from '../../ui/icon.tsx'
import { Markdown } from '../../ui/markdown.tsx'
import { plainTextOf } from '../../ui/markdown-parser.ts'
import { shortName } from '../../ui/names.ts'
import { RichText } from '../../ui/rich-text.tsx'
import { sanitizeName } from '../../ui/text.ts'
import { AgentAvatar } from '../agent-avatar.tsx'
import { mergedKey } from '../channel/forwardable.ts'
import { DeliveryState, Translation } from '../conversation/lazy-parts.ts'
import { authorName, MessageFooter, type MessageProps } from '../conversation/message.tsx'
import type { MessageItem, TimelineItem } from '../desk/timeline.ts'
import { formatFutureTime } from '../format-time.ts'
import { useScreen } from '../use-screen.ts'
import { useAction } from '../visitor/use-action.ts'
import { EmailAddresses } from './addresses.tsx'
import { EmailHtml, TrimmedLines } from './card.tsx'
import { customerAddresses } from './customer-addresses.ts'
import { EmailMenu } from './email-menu.tsx'
import type { EmailPage } from './emails.ts'
import { placeImages, splitSignature, splitTrimmed, startsOpen, wasOn } from './layout.ts'
import { OfferedCustomer } from './offered-customer.tsx'
import { useCardWords } from './words.ts'

const PREVIEW_CHARS_MAX = 200

/** `item` is the email's last message. */
interface EmailCardProps extends MessageProps {
  /** A long email, or one with many files, has several messages. */
  parts: readonly MessageItem[]
  items: readonly TimelineItem[]
  thread: EmailPage['thread'] | undefined
  /** In a side conversation, the customer is on no email. */
  isSide: boolean
}

/** One email, or the line that replaces it after it was moved to a new ticket. */
export function EmailCard(props: EmailCardProps) {
  const t = useCardWords()
  const screen = useScreen()
  const seq = props.item.seq ?? 0
  const moved = props.thread?.moved?.find(({ of, last }) => of <= seq && seq <= last)
  if (!moved) return <Card {...props} />
  if (seq !== moved.last) return null
  return (
    <li class="activity">
      <span>
        {t('email_card.moved')}{' '}
        <button type="button" class="btn ghost small" onClick={() => screen.select(moved.session)}>
          {t('email_card.open_ticket')}
        </button>
      </span>
    </li>
  )
}

/** Older emails are one line until they are clicked. */
function Card(props: EmailCardProps) {
  const { item, parts, email, thread, conversation, isHighlighted } = props
  const customer = thread ? customerAddresses(thread, email) : []
  const t = useCardWords()
  const [chosen, setChosen] = useState<boolean | null>(null)
  const [isTranslated, setTranslated] = useState(false)
  const [explainsCheck, setExplainsCheck] = useState(false)
  const screen = useScreen()
  // A card never closes by itself, because the agent may be reading it.
  const hasOpened = useRef(false)
  hasOpened.current ||= isHighlighted || startsOpen(parts, props.items)
  const isOpen = !item.isRecalled && (chosen ?? hasOpened.current)
  const name = authorName(props, t)
  const time = formatFutureTime(email?.received_ms ?? item.at, t)
  const isIncoming = item.from === 'visitor'
  const address = isIncoming ? email?.author : undefined
  const text = parts.flatMap(part => part.text || []).join('\n')
  const trimmed = parts.flatMap(part => splitTrimmed(part.trimmed).lines || []).join('\n')
  const canAnswerSide = props.isSide && props.isMerged && screen.desk.state.me.role !== 'viewer'
  const mergedSessions = screen.desk.tickets.get(screen.state.activeSession ?? '')?.merge_sources
  const canAnswerMerged = mergedSessions?.includes(conversation.session) && screen.can('reply')
  const hasText = props.canWrite && text !== ''
  const isFirst = email?.of === 1
  const canMove = isIncoming && email?.of && !isFirst && !props.isMerged && screen.can('changeCustomer')
  const moving = useAction()
  const move = async () => {
    const { session } = conversation
    const path = `conversations/${session}/emails/${email?.of}/move`
    const target = await screen.desk.api.write<{ session: string }>('POST', path)
    screen.desk.tickets.invalidate(session, target.session)
    // The agent may have opened another conversation meanwhile.
    if (screen.state.activeSession === session) screen.select(target.session)
  }
  return (
    <li
      id={props.isMerged ? undefined : `said-${parts[0]?.seq}`}
      class={`message is-email ${isOpen ? '' : 'is-collapsed'} ${isHighlighted ? 'highlighted' : ''}`}
      aria-current={isHighlighted || undefined}
    >
      {isIncoming && email?.verification === 'failed' && (
        <p class="email-band is-forged">
          <Icon path={warn} size={14} />
          <span>
            <b>{t('email_card.maybe_forged', { address: email.from?.address ?? email.author })}</b>{' '}
            {t(explainsCheck ? 'email_card.check_details' : 'email_card.check_failed')}
          </span>
          <button type="button" aria-expanded={explainsCheck} onClick={() => setExplainsCheck(!explainsCheck)}>
            {t('filtered.details')}
          </button>
        </p>
      )}
      {email && thread && !props.isSide && !customer.some(address => wasOn(email, address)) && (
        <p class="email-band">
          <Icon path={eyeOff} size={14} />
          <b>{t('email_card.without_customer', { name: shortName(props.visitor) })}</b>
        </p>
      )}
      {isFirst && thread?.offered_customer && !props.isMerged && (
        <OfferedCustomer
          conversation={conversation}
          offered={thread.offered_customer}
          teammate={thread.to}
          text={`${text}\n${trimmed}`}
        />
      )}
      {moving.problem && (
        <p class="email-band is-forged" role="alert">
          <b>{t('email_card.move_failed')}</b> <span lang="en">{moving.problem.detail}</span>
        </p>
      )}
      <div class="email-head">
        <button
          type="button"
          class="email-toggle"
          aria-expanded={isOpen}
          disabled={item.isRecalled}
          onClick={() => setChosen(!isOpen)}
        >
          {item.agent ? (
            <AgentAvatar agent={item.agent} size={20} />
          ) : (
            <Avatar name={name} id={address ?? name} size={20} />
          )}
          <b class="truncate" dir="auto">
            {name}
          </b>{' '}
          {email?.is_from_teammate && <span class="tag">{t('email_card.teammate')}</span>}
          {email?.is_new_author && <span class="tag warn">{t('email_card.new_author')}</span>}
          {address && address !== thread?.to && !props.isSide && customer.includes(address) && (
            <span class="tag">{t('email_card.customer')}</span>
          )}{' '}
          <span class="email-preview truncate" dir="auto">
            {isOpen
              ? address !== name && address
              : item.isRecalled
                ? t('chat.recalled')
                : plainTextOf(parts[0] ?? item).slice(0, PREVIEW_CHARS_MAX)}
          </span>{' '}
          {!isOpen && parts.some(({ files }) => files.length > 0) && <Icon path={clip} size={14} />}
          <time>{time}</time>
        </button>
        {isOpen && (
          <EmailMenu
            onTranslate={hasText && isIncoming && screen.desk.assist.availability.isOn && (() => setTranslated(true))}
            onSave={hasText && Boolean(item.agent) && (() => props.onCanned(text))}
            onMove={Boolean(canMove) && (() => void moving.run(move))}
          />
        )}
      </div>
      {isOpen && email && <EmailAddresses email={email} />}
      {isOpen && (
        <div class="email-body">
          {email && thread && !email.subject.includes(thread.subject) && (
            <b dir="auto">{sanitizeName(email.subject)}</b>
          )}
          {parts.map(part => (
            <EmailPart key={part.key} item={part} />
          ))}
          {isTranslated && (
            <Translation session={conversation.session} text={text} onClose={() => setTranslated(false)} />
          )}
          {(item.bot || item.seq === null) && <MessageFooter {...props} name={name} at={time} />}
          {item.outbound && (
            <DeliveryState
              item={item}
              conversation={conversation}
              link={props.link}
              author=""
              email={email}
              canEdit={!props.isMerged || props.isSide}
            />
          )}
        </div>
      )}
      {isOpen && (
        <div class="email-actions">
          {trimmed && <TrimmedLines text={trimmed} />}
          {email?.html_url && <EmailHtml path={email.html_url} subject={email.subject} />}
          {(props.canWrite || canAnswerSide || canAnswerMerged) && item.seq !== null && <EmailActions {...props} />}
        </div>
      )}
    </li>
  )
}

/** Files without a place in the text follow it, so that the logo of a signature is not the first thing to read. */
function EmailPart({ item }: { item: MessageItem }) {
  const split = item.from === 'visitor' ? splitSignature(item.text) : { body: item.text, signature: '' }
  const body = placeImages(split.body, item.files)
  const signatures = [split.signature, splitTrimmed(item.trimmed).signature].filter(Boolean)
  const { pieces: signature, rest: files } = placeImages(signatures.join('\n'), body.rest)
  const show = (piece: string | FileInfo, at: number) => {
    if (typeof piece !== 'string') {
      return (
        <div key={piece.id} class="attachments">
          <FileView file={piece} />
        </div>
      )
    }
    if (item.bot || item.agent) return <Markdown key={at} text={piece} isTyped={!item.bot} />
    return <RichText key={at} text={piece} />
  }
  return (
    <>
      {body.pieces.map(show)}
      {signature.length > 0 && <div class="email-signature">{signature.map(show)}</div>}
      {item.choices.length > 0 && (
        <p class="choices" dir="auto">
          {item.choices.map(choice => (
            <span key={choice}>{choice}</span>
          ))}
        </p>
      )}
      {files.length > 0 && (
        <div class="attachments">
          {files.map(file => (
            <FileView key={file.id} file={file} />
          ))}
        </div>
      )}
    </>
  )
}

function EmailActions({ item, parts, email, thread, conversation, isMerged, isSide }: EmailCardProps) {
  const t = useCardWords()
  const screen = useScreen()
  const hasCc = Boolean(email?.reply?.cc.length)
  const action = (icon: string, label: string, onClick: () => void) => (
    <button type="button" class="btn ghost small" onClick={onClick}>
      <Icon path={icon} size={14} flips />
      {label}
    </button>
  )
  const answer = (dropsCc: boolean) => {
    if (!isMerged) return screen.composer?.quote(item, dropsCc)
    const { drafts } = screen.desk
    const { to = [], cc = [] } = email?.reply ?? {}
    const recipients = { to, cc: dropsCc ? [] : cc }
    if (isSide) {
      drafts.setEnvelope(conversation.session, recipients)
      return screen.writeSide({ session: conversation.session, replyTo: item.seq ?? 0 })
    }
    // A merged ticket's email is answered in the ticket that stays.
    const session = screen.state.activeSession ?? ''
    drafts.setEnvelope(session, { ...drafts.get(session).envelope, ...recipients })
    screen.writeSide(null)
    screen.write('reply')
  }
  const forward = () =>
    screen.writeSide({
      forwards: parts.map(({ key }) => (isMerged ? mergedKey(conversation.session, key) : key)),
      subject: email?.subject ?? thread?.subject ?? '',
    })
  return (
    <div class="email-replies">
      {action(reply, t('composer.reply'), () => answer(hasCc))}
      {hasCc && action(replyAll, t('email_card.reply_all'), () => answer(false))}
      {/* The signature is null if the mailbox was deleted. */}
      {!(isMerged && isSide) && typeof thread?.signature === 'string' && action(pass, t('email_card.forward'), forward)}
    </div>
  )
}
