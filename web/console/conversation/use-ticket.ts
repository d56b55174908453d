import { useEffect, useRef } from 'preact/hooks'
import type { SiteResponse } from '../../api/schemas.ts'
import { ApiError } from '../../protocol/api.ts'
import { useStore } from '../../ui/store.ts'
import type { InboxRow } from '../desk/inbox-row.ts'
import type { Ticket } from '../desk/tickets.ts'
import { useLoaded } from '../use-loaded.ts'
import { useScreen } from '../use-screen.ts'

const SESSIONS_MAX = 100

/** Loads the open conversation's ticket, and keeps it current. */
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
export function useLinks(ticket: Ticket | undefined): { sides: readonly string[]; others: readonly string[] } {
  const { api } = useScreen().desk
  const linked = ticket?.linked ?? []
  const sessions = ticket?.side ? '' : linked.slice(0, SESSIONS_MAX).join()
  const loaded = useLoaded(sessions || null, async () => {
    const { tickets, partial } = await api.get<SiteResponse<'Tickets'>>(`tickets?sessions=${sessions}`)
    if (partial) throw new ApiError(503)
    // A forward lists its original first. Another ticket's forward can also be linked to this one.
    return tickets.filter(({ side, linked }) => side && linked?.[0] === ticket?.session).map(({ session }) => session)
  })
  const sides = useRef<readonly string[]>([])
  if (loaded) sides.current = loaded
  const isLoading = sessions !== '' && loaded === undefined
  return { sides: sides.current, others: isLoading ? [] : linked.filter(other => !sides.current.includes(other)) }
}
