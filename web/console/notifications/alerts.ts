// Finds the changes to an agent's desk that deserve a sound or a notification.
import type { DeskState } from '../desk/desk.ts'
import type { InboxRow } from '../desk/inbox-row.ts'
import { slaStatus } from '../desk/sla.ts'

export interface Alert {
  kind: 'offer' | 'assigned' | 'message' | 'mention' | 'at_risk' | 'breached'
  session: string
}

type Snapshot = Pick<DeskState, 'isSeatLoaded' | 'offers' | 'mine' | 'mentions'>

export class AlertTracker {
  #before: Snapshot | null = null
  /** Newly assigned sessions whose alert waits for the row, which has the name and the question. */
  #arriving = new Set<string>()
  #slaAlerts = new Set<string>()

  /** Returns alerts for the changes since the last call. The first snapshot produces alerts only for offers. */
  update(state: Snapshot): Alert[] {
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
      if (!rows.has(session)) this.#arriving.add(session)
      if (!row) continue
      const previous = rows.get(session)
      if (this.#arriving.delete(session)) alerts.push({ kind: 'assigned', session })
      else if (previous && row.by === 'visitor' && row.at > previous.at) alerts.push({ kind: 'message', session })
    }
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
      return before.has(key) ? [] : [{ kind, session: row.session }]
    })
  }
}
