import { useEffect } from 'preact/hooks'
import { useStore } from '../../ui/store.ts'
import type { Conversation } from '../desk/conversation.ts'
import type { InboxRow } from '../desk/inbox-row.ts'
import type { Ticket } from '../desk/tickets.ts'
import { useScreen } from '../use-screen.ts'

const NONE: readonly string[] = []

/** Returns the open conversation's ticket, and keeps it current. */
export function useTicket(row: InboxRow | undefined): Ticket | undefined {
  const { tickets } = useScreen().desk
  useStore(tickets)
  useEffect(() => {
    tickets.setVisible('conversation', row ? [row] : [])
    return () => tickets.setVisible('conversation', [])
  }, [row?.session, row?.state, row?.ticketHead, JSON.stringify(row?.marks)])
  return row && tickets.get(row.session)
}

/** Separates a ticket's side conversations, which its log shows, from its other links. */
export function useLinks({ pane, state }: Conversation, ticket: Ticket | undefined) {
  const sides = state.ticket?.sides ?? NONE
  const linked = ticket?.linked ?? NONE
  const sorted = state.ticket?.ticket.linked ?? NONE
  const isOutdated = ticket && state.ticket !== undefined && linked.join() !== sorted.join()
  useEffect(() => void (isOutdated && pane.reload('ticket')), [linked.join(), isOutdated])
  return { sides, others: ticket?.side ? linked : sorted.filter(other => !sides.includes(other)) }
}
