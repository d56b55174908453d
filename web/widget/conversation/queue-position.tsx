import type { ChatState } from '../../protocol/state.ts'
import { moon } from '../../ui/action-icons.ts'
import { Icon } from '../../ui/icon.tsx'
import { desk } from '../../ui/icons.ts'
import { useTranslator } from '../../ui/translator.ts'
import type { Translator } from '../../ui/words.ts'
import { describeOpening } from '../opening.ts'
import './queue-position.css'

const BEFORE_MAX = 5
const AFTER = 2

interface QueuePositionProps {
  queue: ChatState['queue']
  answerTo?: string | undefined
  /** Until a message is delivered, the visitor has no place in the queue to keep. */
  hasDelivered: boolean
}

/** The place in the line as dots and words, and that one may leave. */
export function QueuePosition({ queue, answerTo, hasDelivered }: QueuePositionProps) {
  const say = useTranslator()
  const isClosed = queue !== null && queue.opens !== null
  const before = Math.min((queue?.position ?? 1) - 1, BEFORE_MAX)
  return (
    // A bot may be about to answer, so the card waits a moment unless the position is known.
    <li class={queue ? undefined : 'queue-pending'}>
      <div class="queue" role="status">
        {isClosed ? (
          <Icon path={moon} />
        ) : (
          <div class="line" aria-hidden="true">
            <Icon path={desk} />
            {(queue?.position ?? 0) > BEFORE_MAX + 1 && <span>…</span>}
            {Array.from({ length: Math.max(0, before) }, (_, at) => (
              <i key={at} />
            ))}
            <i class="me" />
            {Array.from({ length: AFTER }, (_, at) => (
              <i key={at} class="after" />
            ))}
          </div>
        )}
        <div>
          <strong>{isClosed ? describeOpening(queue.opens, say) : describePosition(queue, say)}</strong>
          {!isClosed && queue?.waitMs && queue.position > 0 && (
            <p>{say('queue.wait', { n: minutesOf(queue.waitMs) })}</p>
          )}
          {isClosed && <p>{answerTo ? say('shut.done', { email: answerTo }) : say('shut.here')}</p>}
          {!isClosed && hasDelivered && <p>{say('queue.leave')}</p>}
        </div>
      </div>
    </li>
  )
}

function describePosition(queue: ChatState['queue'], say: Translator): string {
  if (!queue) return say('queue.moment')
  if (queue.position === 0) return say('queue.asking')
  return queue.position === 1 ? say('queue.next') : say('queue.place', { n: queue.position })
}

const minutesOf = (ms: number) => Math.max(1, Math.round(ms / 60_000))
