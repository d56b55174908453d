// Computes the status of a conversation's response target.
import type { SiteSchema } from '../../api/schemas.ts'
import type { InboxRow } from './inbox-row.ts'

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

/** Includes conversations that have already missed their target. */
export const isAtRisk = ({ sla }: Pick<InboxRow, 'sla'>, now: number) => sla !== null && now >= sla.warn_ms
