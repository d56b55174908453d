// Translates node warnings into the user's language.
import type { ClusterView, WarningCause } from '../api/types.ts'
import { formatBytes, formatDate, formatShortTime, formatSpan, joinWithAnd, joinWithOr } from '../format.ts'
import type { ClusterKey, ClusterTranslator } from '../words.ts'

export interface Warning {
  text: string
  /** The language of `text`. If this page does not recognize the cause, it uses the node's untranslated message. */
  language: string
}

/** Common reasons for a blocked shard copy. They must match the messages in `cluster/src/raft/snapshot_receiver.rs`. */
const BLOCKED_COPY_KEYS = new Map<string, ClusterKey>([
  ['the node is copying another shard first', 'warn.copy_queued'],
  ["the node's disk has no room for the copy: free up space or enlarge the disk", 'warn.copy_no_space'],
])

export function warningsOf({ warnings, causes }: ClusterView['health'], t: ClusterTranslator): Warning[] {
  return warnings.map(text => {
    const cause = causes?.find(each => each.text === text)
    const own = cause && describeCause(cause, t)
    return own ? { text: own, language: t.language } : { text, language: 'en' }
  })
}

function describeCause(cause: WarningCause, t: ClusterTranslator): string | undefined {
  const node = cause.node ?? ''
  switch (cause.about) {
    case 'clock': {
      const time = formatSpan(t, Math.abs(cause.ahead_ms))
      const key = cause.ahead_ms > 0 ? 'warn.clock_ahead' : 'warn.clock_behind'
      return t(cause.of_two ? 'warn.clock_of_two' : key, { node, time })
    }
    case 'slow_disk':
      return t('warn.slow_disk', { node, time: formatSpan(t, cause.sync_ms) })
    case 'disk_space':
      return t('warn.disk_space', { node, size: formatBytes(t, cause.free_bytes) })
    case 'slow_link':
      return t('warn.slow_link', { node, nodes: joinWithAnd(t, cause.to), time: formatSpan(t, cause.answer_ms) })
    case 'cut_link':
      return t('warn.cut_link', { node, nodes: cause.to })
    case 'lossy_link':
      return t('warn.lossy_link', { node, nodes: joinWithAnd(t, cause.to), percent: cause.percent })
    case 'silent_clients':
      return t('warn.silent_clients', { node, n: cause.clients })
    case 'email_account':
      return t('warn.email', { node, why: cause.why })
    case 'founder_token':
      return t('warn.founder_token', { node: cause.at })
    case 'load_shedding':
      return t(cause.pinned ? 'warn.shedding_pinned' : 'warn.shedding', { node, level: cause.level })
    case 'https_missing':
      return t('warn.https_missing', { node })
    case 'https_expiry':
      return t(cause.expired ? 'warn.https_expired' : 'warn.https_expires', {
        node,
        date: formatDate(t, cause.expires_ms),
      })
    case 'https_files':
      return t('warn.https_files', { node, why: cause.why })
    case 'sm_expiry':
      return t(cause.expired ? 'warn.sm_expired' : 'warn.sm_expires', {
        node,
        date: formatDate(t, cause.expires_ms),
      })
    case 'sm_files':
      return t('warn.sm_files', { node, why: cause.why })
    case 'https_order':
      return t('warn.https_order', { why: cause.why, time: formatShortTime(t, cause.retry_ms) })
    case 'encryption_stalled':
      return t('warn.encryption_stalled', { node, why: cause.why })
    case 'alert_targets':
      return t('warn.alert_targets', { names: joinWithAnd(t, cause.names) })
    case 'replica_copy':
      return describeCopy(cause, t)
    case 'replicas_behind':
      return t('warn.behind', { node, shards: joinWithAnd(t, cause.shards) })
    case 'nodes_required':
      return t('warn.required', { nodes: joinWithOr(t, cause.nodes) })
    case 'zone_majority':
      return t('warn.zone', { zone: cause.zone, shards: joinWithAnd(t, cause.shards) })
  }
}

function describeCopy({ node, shard, copy }: WarningCause & { about: 'replica_copy' }, t: ClusterTranslator): string {
  const names = { node: node ?? '', shard }
  if (copy.blocked)
    return t(BLOCKED_COPY_KEYS.get(copy.blocked) ?? 'warn.copy_blocked', { ...names, why: copy.blocked })
  const sizes = { ...names, sent: formatBytes(t, copy.sent_bytes), total: formatBytes(t, copy.total_bytes) }
  if (typeof copy.remaining_s !== 'number') return t('warn.copy', sizes)
  return t('warn.copy_timed', { ...sizes, time: formatSpan(t, copy.remaining_s * 1000) })
}
