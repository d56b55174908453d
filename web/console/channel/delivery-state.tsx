import { useState } from 'preact/hooks'
import type { ChannelLink } from '../../api/types.ts'
import { check, checks, clock } from '../../ui/action-icons.ts'
import { Icon } from '../../ui/icon.tsx'
import type { Conversation } from '../desk/conversation.ts'
import { RECIPIENT_FIELDS } from '../desk/envelope.ts'
import type { MessageItem } from '../desk/timeline.ts'
import type { Email } from '../email-cards/emails.ts'
import { useDesk } from '../use-screen.ts'
import { bounceOf, hasLaterReply, recipientsOfFailure, serverResponseOf } from './bounce.ts'
import { EditButton } from './edit-button.tsx'
import { windowState } from './limits.ts'
import { QueuedEmail } from './queued-email.tsx'
import { useChannelWords } from './words.ts'

const STATES = {
  queued: [clock, 'chat.sending'],
  sent: [check, 'chat.sent'],
  delivered: [check, 'chat.delivered'],
  read: [checks, 'chat.read'],
} as const
const REASONS = ['window_closed', 'quota_used', 'unreachable', 'unsupported', 'account_off', 'expired'] as const

interface DeliveryStateProps {
  item: MessageItem
  conversation: Conversation
  link: ChannelLink | null | undefined
  /** Who wrote the message and when. Empty if that is shown elsewhere. */
  author: string
  /** The headers, if the message is an email. */
  email?: Email | undefined
  /** Whether a failed email can be copied into its conversation's draft. */
  canEdit?: boolean
}

/** Shows the delivery state of a message that is sent through a messaging platform. */
export function DeliveryState(props: DeliveryStateProps) {
  const t = useChannelWords()
  const { item, conversation, link, author } = props
  if (item.isRecalled || !item.outbound) return null
  const { state } = item.outbound
  if (state === 'failed') return <Failure {...props} />
  if (state === 'queued' && conversation.state.view?.channel === 'email')
    return <QueuedEmail item={item} conversation={conversation} mailbox={link?.account ?? ''} author={author} />
  const [icon, word] = STATES[state]
  const refused = state !== 'queued' && item.outbound.detail
  return (
    <>
      <p class="meta">
        <Icon path={icon} size={14} />
        {[t(word), author].filter(Boolean).join(' · ')}
      </p>
      {refused && (
        <p class="meta has-error undelivered">
          <b>{t('email.refused')}</b> <span lang="en">{refused}</span>
        </p>
      )}
    </>
  )
}

function Failure({ item, conversation, link, email, canEdit }: DeliveryStateProps) {
  const { seq, outbound } = item
  const t = useChannelWords()
  const { me } = useDesk()
  const [isRefused, setRefused] = useState(false)
  const [isAsking, setAsking] = useState(false)
  const { view } = conversation.state
  const isEmail = view?.channel === 'email'
  const reason = REASONS.find(each => each === outbound?.reason) ?? 'other'
  const isBadAddress = reason === 'unreachable' && isEmail
  const isOpen = link && ['open', 'ending'].includes(windowState(link, Date.now()))
  // Only an email from a mail program has a Message-ID of its own, and only that program can send it again.
  const isFromMailProgram = item.from === 'system' && !!email?.message_id
  const canResend = isOpen && seq !== null && me.role !== 'viewer' && !isFromMailProgram
  const bounce = bounceOf(item)
  const recipients = RECIPIENT_FIELDS.flatMap(field => email?.[field] ?? []).map(each => each.address)
  const { failed, next } = recipientsOfFailure(recipients, email?.former_addresses ?? [], view?.link?.address)
  const address = bounce?.recipients ?? next.join(', ')
  const failedFor = bounce?.recipients ?? failed.join(', ')
  const isCorrected = failedFor !== address
  const hasDetail = ['other', 'unreachable'].includes(reason)
  const detail = serverResponseOf((bounce ? bounce.cause : hasDetail && outbound?.detail) || '')
  const cause = detail && <span lang="en">({detail})</span>
  const resend = () => {
    setAsking(false)
    if (seq !== null) conversation.resend(seq).catch(() => setRefused(true))
  }
  return (
    <p class="meta has-error undelivered">
      {bounce || (isCorrected && isBadAddress) ? (
        <span>
          <b>{t('delivery.failed_for', { address: failedFor })}</b> {cause}
        </span>
      ) : (
        <span title={outbound?.detail}>
          <b>{t('delivery.failed')}</b> {t(isBadAddress ? 'delivery.unreachable_email' : `delivery.${reason}`)} {cause}
        </span>
      )}
      {isCorrected && <span>{t('delivery.corrected')}</span>}
      {isRefused && <span role="alert">{t('delivery.resend_failed')}</span>}
      {/* The button stays and becomes Cancel, so that it keeps the focus and a double tap sends nothing. */}
      {canResend && (
        <button
          type="button"
          onClick={() =>
            isAsking || (isEmail && hasLaterReply(item, conversation.state.items)) ? setAsking(!isAsking) : resend()
          }
        >
          {isAsking ? t('cancel') : address ? t('delivery.resend_to', { address }) : t('delivery.resend')}
        </button>
      )}
      {canResend && isAsking && (
        <>
          <span role="alert">{t('delivery.later_reply')}</span>
          <button type="button" onClick={resend}>
            {t('delivery.resend_anyway')}
          </button>
        </>
      )}
      {canResend && canEdit && email && item.agent && <EditButton item={item} conversation={conversation} />}
    </p>
  )
}
