import type { ChatState } from '../../protocol/state.ts'
import { moon } from '../../ui/action-icons.ts'
import { Icon } from '../../ui/icon.tsx'
import { desk } from '../../ui/icons.ts'
import { useTranslator } from '../../ui/translator.ts'
import type { Translator } from '../../ui/words.ts'
import { isUnstaffed } from '../availability.ts'
import { describeOpening } from '../opening.ts'
import { canChangeEmail, EmailRequest, needsEmail, ReplyAddress } from './email-request.tsx'
import './queue-position.css'

const DOTS_AHEAD_MAX = 5
const DOTS_BEHIND = 2

interface QueuePositionProps {
  state: ChatState
  onEmail: (email: string) => void
  onTypeEmail: (email: string) => void
  onChangeEmail: () => void
  /** Until a message is delivered, the visitor has no place in the queue to keep. */
  hasDelivered: boolean
  isLongWait: boolean
}

/**
 * Shows the visitor's position in the queue, and that they can leave the page. While no agent is online, or after a
 * long wait, it asks for their email address.
 */
export function QueuePosition(props: QueuePositionProps) {
  const { state, onEmail, onTypeEmail, onChangeEmail, hasDelivered, isLongWait } = props
  const t = useTranslator()
  const { queue, site, email } = state
  // At position 0 the conversation is being offered to an agent, whatever the site's last status was.
  const isClosed = queue
    ? queue.opens !== null || (site.isAvailable === false && queue.position > 0)
    : isUnstaffed(site)
  const isEmailWanted = isClosed || isLongWait
  // An address that the visitor has typed is always shown, so that they can notice a typo.
  const showsAddress = isEmailWanted && !!email && (site.emailsReplies === true || canChangeEmail(state))
  const dotsAhead = Math.min((queue?.position ?? 1) - 1, DOTS_AHEAD_MAX)
  return (
    // A bot may be about to answer, so the card appears after a short delay unless the position is known.
    <li class={queue ? undefined : 'queue-pending'}>
      <div class="queue" role="status">
        {isClosed ? (
          <Icon path={moon} />
        ) : (
          <div class="queue-line" aria-hidden="true">
            <Icon path={desk} />
            {(queue?.position ?? 0) > DOTS_AHEAD_MAX + 1 && <span>…</span>}
            {Array.from({ length: Math.max(0, dotsAhead) }, (_, at) => (
              <i key={at} />
            ))}
            <i class="me" />
            {Array.from({ length: DOTS_BEHIND }, (_, at) => (
              <i key={at} class="queue-behind" />
            ))}
          </div>
        )}
        <div>
          <strong>{isClosed ? describeOpening(queue?.opens ?? site.opens, t) : describePosition(queue, t)}</strong>
          {!isClosed && queue?.waitMs && queue.position > 0 && <p>{t('queue.wait', { n: minutesOf(queue.waitMs) })}</p>}
          {isClosed && !(showsAddress && site.emailsReplies) && <p>{t('away.thanks_here')}</p>}
          {showsAddress && <ReplyAddress state={state} onChange={onChangeEmail} />}
          {!isClosed && hasDelivered && <p>{t('queue.leave')}</p>}
        </div>
      </div>
      {isEmailWanted && needsEmail(state) && (
        <EmailRequest
          isAutomatic={site.emailsReplies === true}
          form={state.forms?.email}
          onInput={onTypeEmail}
          onSave={onEmail}
        />
      )}
    </li>
  )
}

/** Asks for the email address of a visitor whose agent has not replied for a long time. */
export function LongWait(props: Pick<QueuePositionProps, 'state' | 'onEmail' | 'onTypeEmail' | 'onChangeEmail'>) {
  const { state, onEmail, onTypeEmail, onChangeEmail } = props
  if (state.email) {
    return (
      <li class="log-notice">
        <ReplyAddress state={state} onChange={onChangeEmail} />
      </li>
    )
  }
  return needsEmail(state) ? (
    <li>
      <EmailRequest isAutomatic form={state.forms?.email} onInput={onTypeEmail} onSave={onEmail} />
    </li>
  ) : null
}

function describePosition(queue: ChatState['queue'], t: Translator): string {
  if (!queue) return t('queue.moment')
  if (queue.position === 0) return t('queue.connecting')
  return queue.position === 1 ? t('queue.next') : t('queue.position', { n: queue.position })
}

const minutesOf = (ms: number) => Math.max(1, Math.round(ms / 60_000))
