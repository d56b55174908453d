import { useWords } from '../ui/console-words.ts'
import { sanitizeName } from '../ui/text.ts'
import type { Marks, Ticket } from './desk/tickets.ts'

/** Shows a raised priority, or that the conversation is spam. */
export function TicketTag({ marks }: { marks: Marks | undefined }) {
  const t = useWords()
  if (marks?.spam) return <span class="tag">{t('ticket.spam')}</span>
  if (!marks || marks.priority === 'normal') return null
  return <span class={`tag ${marks.priority === 'urgent' ? 'danger' : 'warn'}`}>{t(`ticket.${marks.priority}`)}</span>
}

/** Shows that an agent's message failed on a channel. */
export function UndeliveredTag({ marks }: { marks: Marks | undefined }) {
  const t = useWords()
  if (!marks?.undelivered) return null
  return (
    <span class="tag danger" title={t('activity.undelivered', { name: sanitizeName(marks.undelivered) })}>
      {t('ticket.undelivered')}
    </span>
  )
}

export function ReviewTag({ ticket }: { ticket: Ticket | undefined }) {
  const t = useWords()
  if (ticket?.turn !== 'review') return null
  return (
    <span class="tag warn" title={t('ticket.review_hint')}>
      {t('ticket.review')}
    </span>
  )
}

export function SideTag({ ticket }: { ticket: Ticket | undefined }) {
  const t = useWords()
  return ticket?.side ? <span class="tag">{t('ticket.side')}</span> : null
}

export const TicketNumber = ({ number, class: name = '' }: { number: number | null | undefined; class?: string }) =>
  number ? (
    <span class={`muted ${name}`} dir="ltr">
      #{number}
    </span>
  ) : null
