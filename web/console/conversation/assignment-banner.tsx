import { useEffect } from 'preact/hooks'
import { robot } from '../../ui/action-icons.ts'
import { botName } from '../../ui/bot.tsx'
import { eye } from '../../ui/console-icons.ts'
import { useWords } from '../../ui/console-words.ts'
import { Icon } from '../../ui/icon.tsx'
import { personName } from '../../ui/names.ts'
import type { ConversationState } from '../desk/conversation.ts'
import { isAbsent, isTicket } from '../desk/ownership.ts'
import { marksOf } from '../desk/tickets.ts'
import { formatFutureTime } from '../format-time.ts'
import { useDesk, useScreen } from '../use-screen.ts'

/** Shows the state or assignee of a conversation that is not assigned to this agent. */
export function AssignmentBanner({ state: { view } }: { state: ConversationState }) {
  const t = useWords()
  const screen = useScreen()
  const { me, people, site } = useDesk()
  // The Away tag and Take over depend on the teammate's status, which a large site does not push.
  const needsSeats = view?.state === 'open' && view.agent !== me.agent && !isTicket(view)
  useEffect(() => (needsSeats ? screen.desk.watchSeats() : undefined), [needsSeats])
  if (!view || view.head === 0 || (view.state === 'open' && view.agent === me.agent)) return null
  const text = {
    bot: () => t('conversation.with_bot', { name: view.bot ? botName(view.bot) : '' }),
    closed: () => t('conversation.resolved'),
    waiting: () => t('conversation.unassigned'),
    snoozed: () =>
      marksOf(view).waiting
        ? t('ticket.waiting')
        : t('conversation.snoozed', { time: formatFutureTime(view.snoozed_until_ms ?? 0, t) }),
    open: () => t('conversation.assigned_to', { name: personName(people, view.agent) }),
  }[view.state]()
  return (
    <p class={`banner ${view.state === 'open' ? 'assigned-elsewhere' : ''}`}>
      {view.state === 'open' && <Icon path={eye} size={16} />}
      {view.state === 'bot' && <Icon path={robot} size={16} />}
      <span class="truncate">{text}</span>
      {needsSeats && isAbsent(site, view.agent) && <span class="tag">{t('seat.away')}</span>}
      <span class="spacer" />
      {screen.can('take') && (
        <button type="button" class="btn small phone-only" onClick={() => void screen.take()}>
          {t('action.assign_to_me')}
        </button>
      )}
      {screen.can('takeOver') && (
        <button type="button" class="btn small" onClick={() => screen.takeOver()}>
          {t('action.take_over')}
        </button>
      )}
    </p>
  )
}
