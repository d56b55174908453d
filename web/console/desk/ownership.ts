// The rules by which agents keep their tickets. The server enforces the same rules.
import type { ConversationView, DeskView, Person, SeatView } from '../../api/types.ts'

type Row = { channel: string } | null | undefined
/** The agent's conversations. `ownRows` has every live chat, but may lack tickets. */
type Own = { ownRows: readonly Row[]; ownCount: number }

export const isTicket = (row: Row) => !!row && row.channel !== 'web' && row.channel !== 'app'
export const isEmailTicket = (view: ConversationView | null) => view?.channel === 'email' && Boolean(view.link)
/** Until an upgrade to format version 7 is finalized, a site may still treat tickets like chats. */
export const hasOwnership = (site: DeskView | null) => Boolean(site?.rules?.ticket_limits)

/** Any agent can answer, resolve, snooze or transfer such a ticket, which first assigns it to them. */
export const isClaimable = (site: DeskView | null, row: { channel: string; state: string } | null) =>
  hasOwnership(site) && isTicket(row) && row?.state === 'waiting'

/** Any agent can answer a resolved email, which first reopens it as theirs. */
export const isReopenedByReply = (view: ConversationView) =>
  isEmailTicket(view) && view.state === 'closed' && view.head > 0 && view.attributes.conversation.$status !== 'spam'

export const needsReopening = (view: ConversationView | null) => view?.state === 'closed' || view?.state === 'snoozed'

/** How much of a seat's capacity is in use. */
export const seatLoad = ({ open, tickets }: SeatView) => open - (tickets ?? 0)

/** The same for this agent, whose conversations are more current than their seat. */
export const ownLoad = (site: DeskView | null, own: Own) => (hasOwnership(site) ? chatCount(own) : own.ownCount)

export const chatCount = ({ ownRows }: Own) => ownRows.filter(row => row && !isTicket(row)).length
/** Unless a ticket is loaded, the conversations without a row are chats that are still loading. */
export const ticketCount = (own: Own) => (own.ownRows.some(isTicket) ? own.ownCount - chatCount(own) : 0)

export const isOffline = ({ state, reachable }: SeatView) => state === 'offline' || reachable === false
export const isPresent = (seat: SeatView) => !isOffline(seat) && seat.state !== 'away' && !seat.out_of_office
export const isFree = (seat: SeatView) => isPresent(seat) && seatLoad(seat) < seat.capacity

/** Any agent can take over the chats of a teammate who is away or offline. */
export const isAbsent = (site: DeskView | null, agent: string | null) =>
  Boolean(site?.seats.some(seat => seat.agent === agent && !isPresent(seat)))

/** An offline seat for each teammate whom the desk does not know, because they have never opened the console. */
export function missingSeats(seats: readonly SeatView[], people: readonly Person[]): SeatView[] {
  const seated = new Set(seats.map(({ agent }) => agent))
  return people
    .filter(({ agent, role, suspended, invited }) => !seated.has(agent) && role !== 'viewer' && !suspended && !invited)
    .map(({ agent }) => ({ agent, state: 'offline', reachable: true, open: 0, offered: 0, capacity: 0, teams: [] }))
}

/** Whether a conversation can be transferred to this seat. */
export function canReceive(site: DeskView | null, seat: SeatView, transfer: { isTicket: boolean; canForce: boolean }) {
  if (seat.out_of_office) return false
  if (hasOwnership(site) && transfer.isTicket) return true
  if (transfer.canForce) return !isOffline(seat)
  return hasOwnership(site) ? isPresent(seat) : isFree(seat)
}
