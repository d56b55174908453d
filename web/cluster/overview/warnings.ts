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
  ['the node is copying another shard first', 'warning.copy_queued'],
  ["the node's disk has no room for the copy: free up space or enlarge the disk", 'warning.copy_no_space'],
])

export function warningsOf({ warnings, causes }: ClusterView['health'], t: ClusterTranslator): Warning[] {
  return warnings.map(text => {
    const cause = causes.find(each => each.text === text)
    const translated = cause && describeCause(cause, t)
    return translated ? { text: translated, language: t.language } : { text, language: 'en' }
  })
}

function describeCause(cause: WarningCause, t: ClusterTranslator): string | undefined {
  const node = cause.node ?? ''
  switch (cause.about) {
    case 'clock': {
      const time = formatSpan(t, Math.abs(cause.ahead_ms))
      const key = cause.ahead_ms > 0 ? 'warning.clock_ahead' : 'warning.clock_behind'
      return t(cause.of_two ? 'warning.clock_skew' : key, { node, time })
    }
    case 'slow_disk':
      return t('warning.slow_disk', { node, time: formatSpan(t, cause.sync_ms) })
    case 'disk_space':
      return t('warning.disk_space', { node, size: formatBytes(t, cause.free_bytes) })
    case 'slow_link':
      return t('warning.slow_link', { node, nodes: joinWithAnd(t, cause.to), time: formatSpan(t, cause.answer_ms) })
    case 'cut_link':
      return t('warning.partition', { node, nodes: cause.to })
    case 'lossy_link':
      return t('warning.lossy_link', { node, nodes: joinWithAnd(t, cause.to), percent: cause.percent })
    case 'silent_clients':
      return t('warning.unresponsive_clients', { node, n: cause.clients })
    case 'email_account':
      return t('warning.email', { node, why: cause.why })
    case 'founder_token':
      return t('warning.founder_token', { node: cause.at })
    case 'load_shedding':
      return t(cause.pinned ? 'warning.shedding_pinned' : 'warning.shedding', { node, level: cause.level })
    case 'https_missing':
      return t('warning.https_missing', { node })
    case 'https_expiry':
      return t(cause.expired ? 'warning.https_expired' : 'warning.https_expires', {
        node,
        date: formatDate(t, cause.expires_ms),
      })
    case 'https_files':
      return t('warning.https_files', { node, why: cause.why })
    case 'sm_expiry':
      return t(cause.expired ? 'warning.sm_expired' : 'warning.sm_expires', {
        node,
        date: formatDate(t, cause.expires_ms),
      })
    case 'sm_files':
      return t('warning.sm_files', { node, why: cause.why })
    case 'https_order':
      return t('warning.https_order', { why: cause.why, time: formatShortTime(t, cause.retry_ms) })
    case 'erasure_lists':
      return t('warning.erasure_lists', { locations: joinWithAnd(t, cause.locations) })
    case 'erasure_overdue':
      return t('warning.erasure_overdue', { node, time: formatSpan(t, cause.age_ms) })
    case 'archive_key_missing':
      return t('warning.archive_key_missing', { node, nodes: joinWithAnd(t, cause.nodes) })
    case 'archive_unavailable':
      return t('warning.archive_unavailable', { node, why: cause.why })
    case 'archive_lost':
      return t('warning.archive_lost', { node, total: cause.count })
    case 'encryption_stalled':
      return t('warning.encryption_stalled', { node, why: cause.why })
    case 'alert_targets':
      return t('warning.alert_targets', { names: joinWithAnd(t, cause.names) })
    case 'copied_directory':
      return t('warning.copied_directory', { node })
    case 'restored_copy':
      return t('warning.restored_copy')
    case 'foreign_archive':
      return t('warning.foreign_archive')
    case 'missing_secrets':
      return t('warning.missing_secrets', { total: cause.count, names: cause.names.join('; ') })
    case 'replica_copy':
      return describeCopy(cause, t)
    case 'replicas_behind':
      return t('warning.behind', { node, shards: joinWithAnd(t, cause.shards) })
    case 'nodes_required':
      return t('warning.do_not_stop', { nodes: joinWithOr(t, cause.nodes) })
    case 'webhooks_behind':
      return t('warning.webhooks_behind', { names: joinWithAnd(t, cause.names) })
    case 'task_panics':
      return t('warning.task_panics', { node, names: joinWithAnd(t, cause.names) })
    case 'zone_majority':
      return t('warning.zone', { zone: cause.zone, shards: joinWithAnd(t, cause.shards) })
  }
}

function describeCopy({ node, shard, copy }: WarningCause & { about: 'replica_copy' }, t: ClusterTranslator): string {
  const names = { node: node ?? '', shard }
  if (copy.blocked)
    return t(BLOCKED_COPY_KEYS.get(copy.blocked) ?? 'warning.copy_blocked', { ...names, why: copy.blocked })
  const sizes = { ...names, sent: formatBytes(t, copy.sent_bytes), total: formatBytes(t, copy.total_bytes) }
  if (typeof copy.remaining_s !== 'number') return t('warning.copy', sizes)
  return t('warning.copy_timed', { ...sizes, time: formatSpan(t, copy.remaining_s * 1000) })
}
