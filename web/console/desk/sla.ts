// Computes the status of a conversation's response target.
import type { SiteSchema } from '../../api/schemas.ts'
import type { InboxRow } from './inbox-row.ts'
import type { Totals } from './own-totals.ts'

export type SlaSettings = SiteSchema<'SlaSettings'>

export const hasTargets = (sla: SlaSettings) =>
  [sla, ...(sla.teams ?? []), ...(sla.channels ?? [])].some(
    each => each.first_response_seconds || each.next_response_seconds,
  )

export type SlaStatus = 'on_track' | 'at_risk' | 'breached'

/** Null if no target applies. `now` is by the server's clock. */
export function slaStatus({ sla }: Pick<InboxRow, 'sla'>, now: number): SlaStatus | null {
  if (!sla) return null
  return now > sla.due_ms ? 'breached' : now >= sla.warn_ms ? 'at_risk' : 'on_track'
}

/** The agent's conversations that are at risk: how many, and the one whose reply is due first. */
export function ownRisk(rows: readonly InboxRow[], totals: Totals | null, now: number) {
  const loaded = rows.filter(row => isAtRisk(row, now)).sort((a, b) => (a.sla?.due_ms ?? 0) - (b.sla?.due_ms ?? 0))
  return { count: Math.max(loaded.length, totals?.atRisk ?? 0), first: loaded[0]?.session ?? totals?.mostUrgent }
}

/** Includes conversations that have already missed their target. */
export const isAtRisk = ({ sla }: Pick<InboxRow, 'sla'>, now: number) => sla !== null && now >= sla.warn_ms
