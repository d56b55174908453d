// Finds the changes to an agent's desk that deserve a sound or a notification.
import type { DeskState } from '../desk/desk-state.ts'
import type { InboxRow } from '../desk/inbox-row.ts'
import type { ListState } from '../desk/lists.ts'
import type { Totals } from '../desk/own-totals.ts'
import { isTicket } from '../desk/ownership.ts'
import { isAtRisk, slaStatus } from '../desk/sla.ts'

export interface Alert {
  kind: 'offer' | 'assigned' | 'message' | 'mention' | 'at_risk' | 'breached' | 'more_at_risk'
  session: string
}

type Snapshot = Pick<DeskState, 'isSeatLoaded' | 'offers' | 'mine' | 'mentions'>
type Listed = Pick<ListState, 'ownRows' | 'ownSince'>

const NOTHING_LISTED: Listed = { ownRows: [], ownSince: Number.POSITIVE_INFINITY }

const messageAt = (row: InboxRow) => row.messageAt ?? row.at

export class AlertTracker {
  #before: Snapshot | null = null
  /** Newly assigned sessions whose alert waits for the row, which has the name and the question. */
  #arriving = new Set<string>()
  #slaAlerts = new Set<string>()
  #tickets = new Map<string, InboxRow>()
  /** Tickets that appeared in the list without an alert. The desk reports those that were assigned. */
  #unannounced = new Set<string>()
  #since = NOTHING_LISTED.ownSince
  /** The old tickets whose page has just been loaded. */
  #revealed = new Set<string>()
  #totals: Totals | null = null
  /** How many of those at risk had no loaded row when `#totals` arrived. */
  #unloadedAtRisk = 0

  /** Returns alerts for the changes since the last call. The first snapshot produces alerts only for offers. */
  update(state: Snapshot, listed = NOTHING_LISTED): Alert[] {
    if (!state.isSeatLoaded) return []
    const before = this.#before ?? { ...state, offers: [] }
    this.#before = state
    const alerts: Alert[] = []
    for (const { session, offer } of state.offers) {
      if (!before.offers.some(each => each.offer === offer)) alerts.push({ kind: 'offer', session })
    }
    for (const { session, seq } of state.mentions) {
      const isKnown = before.mentions.some(each => each.session === session && each.seq === seq)
      if (!isKnown) alerts.push({ kind: 'mention', session })
    }
    const rows = new Map(before.mine.map(({ session, row }) => [session, row]))
    for (const { session, row } of state.mine) {
      const isListed = this.#tickets.has(session) && !this.#unannounced.delete(session)
      if (!rows.has(session) && !isListed) this.#arriving.add(session)
      if (!row) continue
      const previous = rows.get(session)
      if (this.#arriving.delete(session)) alerts.push({ kind: 'assigned', session })
      else if (previous && row.by === 'visitor' && row.at > previous.at) alerts.push({ kind: 'message', session })
    }
    return [...alerts, ...this.#updateTickets(state, listed)]
  }

  /** Returns alerts for the tickets that are only rows of a list. */
  #updateTickets({ mine }: Snapshot, { ownRows, ownSince }: Listed): Alert[] {
    const loaded = new Set(mine.map(({ session }) => session))
    const tickets = ownRows.filter(isTicket)
    const alerts: Alert[] = []
    this.#revealed.clear()
    for (const row of tickets.filter(({ session }) => !loaded.has(session))) {
      const { session } = row
      const previous = this.#tickets.get(session)
      const isNewQuestion =
        row.by === 'visitor' && row.unread > 0 && messageAt(row) > (previous ? messageAt(previous) : this.#since)
      if (!previous && this.#since === 0) alerts.push({ kind: 'assigned', session })
      else if (isNewQuestion) alerts.push({ kind: 'message', session })
      else if (previous) continue
      else if (row.at > this.#since) this.#unannounced.add(session)
      else if (Number.isFinite(this.#since)) this.#revealed.add(session)
    }
    this.#tickets = new Map(tickets.map(row => [row.session, row]))
    this.#since = ownSince
    return alerts
  }

  /** Returns an alert when a target becomes at risk, and another when it is missed. */
  updateSla(rows: readonly InboxRow[], now: number): Alert[] {
    const before = this.#slaAlerts
    this.#slaAlerts = new Set()
    return rows.flatMap(row => {
      const kind = slaStatus(row, now)
      if (kind === null || kind === 'on_track') return []
      const key = `${row.session} ${row.sla?.due_ms} ${kind}`
      this.#slaAlerts.add(key)
      return before.has(key) || this.#revealed.has(row.session) ? [] : [{ kind, session: row.session }]
    })
  }

  /** Returns an alert when a ticket without a loaded row becomes at risk. It names the most urgent one. */
  updateTotals({ ownRows, ownTotals }: Pick<ListState, 'ownRows' | 'ownTotals'>, now: number): Alert[] {
    if (ownTotals === this.#totals) return []
    const { atRisk = 0, mostUrgent: session } = ownTotals ?? {}
    const unloaded = atRisk - ownRows.filter(row => isAtRisk(row, now)).length
    const hasGrown = atRisk > (this.#totals?.atRisk ?? 0) && unloaded > this.#unloadedAtRisk
    this.#totals = ownTotals
    this.#unloadedAtRisk = Math.max(0, unloaded)
    return hasGrown && session ? [{ kind: 'more_at_risk', session }] : []
  }
}
