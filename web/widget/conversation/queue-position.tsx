import { useEffect, useState } from 'preact/hooks'
import type { ChatActions } from '../../protocol/actions.ts'
import type { ChatState } from '../../protocol/state.ts'
import { moon } from '../../ui/action-icons.ts'
import { Icon } from '../../ui/icon.tsx'
import { desk } from '../../ui/icons.ts'
import { useTranslator } from '../../ui/translator.ts'
import type { Translator } from '../../ui/words.ts'
import { isUnstaffed } from '../availability.ts'
import { describeOpening } from '../opening.ts'
import { EmailRequest } from './email-request.tsx'
import './queue-position.css'

const DOTS_AHEAD_MAX = 5
const DOTS_BEHIND = 2

interface QueuePositionProps {
  state: ChatState
  chat: ChatActions
  onEmail: (email: string) => void
  /** Until a message is delivered, the visitor has no place in the queue to keep. */
  hasDelivered: boolean
  isLongWait: boolean
}

/**
 * Shows the visitor's position in the queue, and that they can leave the page. While no agent is online, or after a
 * long wait, it asks for their email address.
 */
export function QueuePosition({ state, chat, onEmail, hasDelivered, isLongWait }: QueuePositionProps) {
  const t = useTranslator()
  const { queue, site, email } = state
  // At position 0 the conversation is being offered to an agent, whatever the site's last status was.
  const isClosed = queue
    ? queue.opens !== null || (site.isAvailable === false && queue.position > 0)
    : isUnstaffed(site)
  const needsEmail = useNeedsEmail(chat, state, isClosed || isLongWait)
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
          {isClosed && <p>{email && site.emailsReplies ? t('away.thanks', { email }) : t('away.thanks_here')}</p>}
          {!isClosed && isLongWait && email && <p>{t('away.thanks', { email })}</p>}
          {!isClosed && hasDelivered && <p>{t('queue.leave')}</p>}
        </div>
      </div>
      {needsEmail && <EmailRequest isAutomatic={site.emailsReplies === true} onSave={onEmail} />}
    </li>
  )
}

/** Asks for the email address of a visitor whose agent has not replied for a long time. */
export function LongWait({ state, chat, onEmail }: Pick<QueuePositionProps, 'state' | 'chat' | 'onEmail'>) {
  const t = useTranslator()
  const { email } = state
  const needsEmail = useNeedsEmail(chat, state, true)
  if (email) return <li class="log-notice">{t('away.thanks', { email })}</li>
  return needsEmail ? (
    <li>
      <EmailRequest isAutomatic onSave={onEmail} />
    </li>
  ) : null
}

/** An identity may have no address, and signing in drops the one that the visitor gave before. */
function useNeedsEmail(chat: ChatActions, state: ChatState, isWanted: boolean): boolean {
  const { email, isIdentified, site, visitor, connection } = state
  const [sessionWithoutEmail, setSessionWithoutEmail] = useState<string | null>(null)
  const isMissing = isWanted && !email
  const session = isMissing && isIdentified && site.emailsReplies ? visitor?.session : undefined
  useEffect(() => {
    if (!session || connection !== 'online') return
    chat.canMailTranscript().then(
      hasEmail => setSessionWithoutEmail(hasEmail ? null : session),
      () => {},
    )
  }, [session, connection])
  return isMissing && (!isIdentified || session === sessionWithoutEmail)
}

function describePosition(queue: ChatState['queue'], t: Translator): string {
  if (!queue) return t('queue.moment')
  if (queue.position === 0) return t('queue.connecting')
  return queue.position === 1 ? t('queue.next') : t('queue.position', { n: queue.position })
}

const minutesOf = (ms: number) => Math.max(1, Math.round(ms / 60_000))
