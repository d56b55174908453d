import type { AdminResponse, AdminSchema } from '../../api/schemas.ts'
import { formatDate, formatShortTime } from '../format.ts'
import type { ClusterTranslator } from '../words.ts'

/** A node of release 0.5.0 omits `finalize_at_ms`. */
export type UpgradeView = Omit<AdminResponse<'UpgradeView'>, 'finalize_at_ms'> &
  Pick<AdminSchema<'UpgradeView'>, 'finalize_at_ms'>

/** Says when the cluster finalizes its upgrade. Null if there is nothing to finalize, or the node does not say when. */
export function describeSchedule(
  { next, finalize_at_ms }: Pick<UpgradeView, 'next' | 'finalize_at_ms'>,
  t: ClusterTranslator,
): string | null {
  if (next === null || finalize_at_ms === undefined) return null
  if (finalize_at_ms === null) return t('upgrade.not_scheduled')
  return t('upgrade.scheduled', { date: formatDate(t, finalize_at_ms), time: formatShortTime(t, finalize_at_ms) })
}
