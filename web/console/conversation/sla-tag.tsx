import type { LineView } from '../../protocol/agent-frames.ts'
import { clock } from '../../ui/action-icons.ts'
import { Icon } from '../../ui/icon.tsx'
import type { ConversationState } from '../desk/conversation.ts'
import { formatFutureTime, formatWait } from '../format-time.ts'
import { useDesk, useNow, useScreen } from '../use-screen.ts'
import { usePartWords } from './part-words.ts'

const TICK_MS = 1000

interface SlaTagProps {
  state: ConversationState
  /** Shows when the reply is due instead of the time left, which suits targets of hours or days. */
  showsDeadline?: boolean
}

/** The time that is left for the next reply, if the site has an SLA. */
export function SlaTag({ state: { view, sla }, showsDeadline = false }: SlaTagProps) {
  const { api } = useScreen().desk
  const { hasSla } = useDesk()
  const canBeDue = hasSla && view !== null && view.state !== 'closed' && view.state !== 'bot'
  return canBeDue && sla ? <Countdown sla={sla} skew_ms={api.skewMs} showsDeadline={showsDeadline} /> : null
}

interface CountdownProps {
  sla: NonNullable<LineView['sla']>
  skew_ms: number
  showsDeadline: boolean
}

function Countdown({ sla, skew_ms, showsDeadline }: CountdownProps) {
  const t = usePartWords()
  const now = useNow(TICK_MS) + skew_ms
  const isBreached = now > sla.due_ms
  const time = isBreached ? formatWait(sla.due_ms, now, t) : formatWait(now, sla.due_ms, t)
  return (
    <span
      class={`tag sla-tag ${isBreached ? 'danger' : now >= sla.warn_ms ? 'warn' : ''}`}
      title={t(`conversation_header.${sla.target}`, { time: formatFutureTime(sla.due_ms, t) })}
    >
      <Icon path={clock} size={14} />
      <span class="truncate">
        {showsDeadline && !isBreached
          ? t('conversation_header.deadline', { time: formatFutureTime(sla.due_ms, t) })
          : t(isBreached ? 'conversation_header.overdue' : 'conversation_header.due', { time })}
      </span>
    </span>
  )
}
