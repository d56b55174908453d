import type { Ticket } from '../desk/tickets.ts'
import { SideTag } from '../ticket-tags.tsx'
import { useScreen } from '../use-screen.ts'
import { useCardWords } from './words.ts'

/** Opens the conversations that are linked to this one, and that its log does not show. */
export function LinkedConversations({ ticket, linked }: { ticket: Ticket | undefined; linked: readonly string[] }) {
  const t = useCardWords()
  const screen = useScreen()
  return (
    <p class="banner linked-conversations">
      <SideTag ticket={ticket} />
      {linked.map((other, at) => (
        <button type="button" key={other} class="btn small" onClick={() => screen.select(other)}>
          {ticket?.side && linked.length === 1 ? t('ticket.original') : t('ticket.linked', { n: at + 1 })}
        </button>
      ))}
    </p>
  )
}
