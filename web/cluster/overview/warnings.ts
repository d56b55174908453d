// What nodes warn of, in the reader's language.
import type { ClusterView, WarningCause } from '../api/types.ts'
import { formatBytes, formatDate, formatShortTime, formatSpan, joinWithAnd, joinWithOr } from '../format.ts'
import type { ClusterKey, ClusterTranslator } from '../words.ts'

export interface Warning {
  text: string
  /** The language of the text: that of a node, if this page does not know the cause. */
  language: string
}

/** The usual reasons for a blocked copy, exactly as `cluster/src/raft/snapshot_receiver.rs` words them. */
const BLOCKED_COPY_KEYS = new Map<string, ClusterKey>([
  ['the node is copying another shard first', 'warn.copy_queued'],
  ["the node's disk has no room for the copy: free up space or enlarge the disk", 'warn.copy_no_space'],
])

export function warningsOf({ warnings, causes }: ClusterView['health'], say: ClusterTranslator): Warning[] {
  return warnings.map(text => {
    const cause = causes?.find(each => each.text === text)
    const own = cause && describeCause(cause, say)
    return own ? { text: own, language: say.language } : { text, language: 'en' }
  })
}

function describeCause(cause: WarningCause, say: ClusterTranslator): string | undefined {
  const node = cause.node ?? ''
  switch (cause.about) {
    case 'clock': {
      const time = formatSpan(say, Math.abs(cause.ahead_ms))
      const key = cause.ahead_ms > 0 ? 'warn.clock_ahead' : 'warn.clock_behind'
      return say(cause.of_two ? 'warn.clock_of_two' : key, { node, time })
    }
    case 'slow_disk':
      return say('warn.slow_disk', { node, time: formatSpan(say, cause.sync_ms) })
    case 'disk_space':
      return say('warn.disk_space', { node, size: formatBytes(say, cause.free_bytes) })
    case 'slow_link':
      return say('warn.slow_link', { node, nodes: joinWithAnd(say, cause.to), time: formatSpan(say, cause.answer_ms) })
    case 'cut_link':
      return say('warn.cut_link', { node, nodes: cause.to })
    case 'lossy_link':
      return say('warn.lossy_link', { node, nodes: joinWithAnd(say, cause.to), percent: cause.percent })
    case 'silent_clients':
      return say('warn.silent_clients', { node, n: cause.clients })
    case 'email_account':
      return say('warn.email', { node, why: cause.why })
    case 'founder_token':
      return say('warn.founder_token', { node: cause.at })
    case 'load_shedding':
      return say(cause.pinned ? 'warn.shedding_pinned' : 'warn.shedding', { node, level: cause.level })
    case 'https_missing':
      return say('warn.https_missing', { node })
    case 'https_expiry':
      return say(cause.expired ? 'warn.https_expired' : 'warn.https_expires', {
        node,
        date: formatDate(say, cause.expires_ms),
      })
    case 'https_files':
      return say('warn.https_files', { node, why: cause.why })
    case 'sm_expiry':
      return say(cause.expired ? 'warn.sm_expired' : 'warn.sm_expires', {
        node,
        date: formatDate(say, cause.expires_ms),
      })
    case 'sm_files':
      return say('warn.sm_files', { node, why: cause.why })
    case 'https_order':
      return say('warn.https_order', { why: cause.why, time: formatShortTime(say, cause.retry_ms) })
    case 'encryption_stalled':
      return say('warn.encryption_stalled', { node, why: cause.why })
    case 'alert_targets':
      return say('warn.alert_targets', { names: joinWithAnd(say, cause.names) })
    case 'replica_copy':
      return describeCopy(cause, say)
    case 'replicas_behind':
      return say('warn.behind', { node, shards: joinWithAnd(say, cause.shards) })
    case 'nodes_required':
      return say('warn.required', { nodes: joinWithOr(say, cause.nodes) })
    case 'zone_majority':
      return say('warn.zone', { zone: cause.zone, shards: joinWithAnd(say, cause.shards) })
  }
}

function describeCopy({ node, shard, copy }: WarningCause & { about: 'replica_copy' }, say: ClusterTranslator): string {
  const names = { node: node ?? '', shard }
  if (copy.blocked)
    return say(BLOCKED_COPY_KEYS.get(copy.blocked) ?? 'warn.copy_blocked', { ...names, why: copy.blocked })
  const sizes = { ...names, sent: formatBytes(say, copy.sent_bytes), total: formatBytes(say, copy.total_bytes) }
  if (typeof copy.remaining_s !== 'number') return say('warn.copy', sizes)
  return say('warn.copy_timed', { ...sizes, time: formatSpan(say, copy.remaining_s * 1000) })
}
