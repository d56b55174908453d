// Summarizes the cluster's health in one sentence.
// Invariant: conversations are reported as unaffected only while every shard that stores them has a responding leader.
import type { ClusterState } from '../api/poller.ts'
import { formatSpan, joinSentences, joinWithAnd, joinWithOr } from '../format.ts'
import type { ClusterTranslator } from '../words.ts'
import { type Failover, failovers } from './failovers.ts'
import { hasQuorum } from './quorum.ts'

export interface HealthSummary {
  tone: 'good' | 'warn' | 'bad'
  title: string
  /** The recommended action, or the outcome of a failover. */
  text: string
}

const META = 'g0'

/** The most urgent problem is the title. Those that nothing else on the page shows are never hidden by it. */
export function summarizeHealth(state: ClusterState, t: ClusterTranslator): HealthSummary | null {
  const summary = summarizeAvailability(state, t)
  const { backups_failing, upgrade_unfinished } = state.view?.health ?? {}
  const [first, ...others] = [
    ...(backups_failing ? [t('health.backups_failing')] : []),
    ...(upgrade_unfinished ? [t('health.upgrade_unfinished')] : []),
  ]
  if (!summary || !first) return summary
  const sentences = (titles: string[]) => titles.map(title => t('health.also', { problem: title }))
  if (summary.tone === 'good')
    return { tone: 'warn', title: first, text: joinSentences(t, [summary.text, ...sentences(others)]) }
  return { ...summary, text: joinSentences(t, [summary.text, ...sentences([first, ...others])]) }
}

function summarizeAvailability(state: ClusterState, t: ClusterTranslator): HealthSummary | null {
  const { view, isDisconnected } = state
  if (!view) return isDisconnected ? { tone: 'warn', title: t('cluster_sign_in.unreachable'), text: '' } : null
  const list = (items: readonly string[]) => joinWithAnd(t, items)
  if (isDisconnected)
    return { tone: 'warn', title: t('health.disconnected', { node: view.node }), text: t('health.disconnected_hint') }
  const down = view.nodes.filter(node => !node.up).map(node => node.node)
  const leaderless = view.shards.filter(shard => shard.leader === null)
  // A shard also has no quorum if its nodes are up but have lost their replicas. Only the server can detect that.
  const missingReplicas = leaderless.filter(
    shard => hasQuorum(shard, view.nodes) && view.health.shards_without_majority?.includes(shard.shard),
  )
  const withoutQuorum = leaderless.filter(shard => !hasQuorum(shard, view.nodes) || missingReplicas.includes(shard))
  const names = (shards: typeof withoutQuorum) => list(shards.map(shard => shard.shard))
  const conversationShards = withoutQuorum.filter(shard => shard.shard !== META)
  const replaced = view.nodes
    .filter(node => !node.up && view.nodes.some(other => other.up && other.peer === node.peer))
    .map(node => node.node)
  const restartable = down.filter(node => !replaced.includes(node))
  const replacedHint = replaced.length > 0 ? t('health.replaced', { n: replaced.length, nodes: list(replaced) }) : ''
  const restartHint = restartable.length > 0 ? t('health.restart', { nodes: joinWithOr(t, restartable) }) : ''
  if (conversationShards.length > 0) {
    const isAll = withoutQuorum.length === view.shards.length
    const quorumText = isAll
      ? t('health.all_quorum_lost')
      : t('health.quorum_lost', { n: withoutQuorum.length, shards: names(withoutQuorum) })
    const title =
      conversationShards.length === view.shards.length - 1 ? t('health.all_unavailable') : t('health.some_unavailable')
    return {
      tone: 'bad',
      title,
      text: joinSentences(t, [
        quorumText,
        t(missingReplicas.length > 0 ? 'health.replicas_missing' : 'health.disks_needed'),
        restartHint,
        replacedHint,
      ]),
    }
  }
  if (withoutQuorum.length > 0)
    return {
      tone: 'bad',
      title: t('health.meta_unavailable'),
      text: joinSentences(t, [t('health.meta_unavailable_hint'), restartHint, replacedHint]),
    }
  if (leaderless.length > 0) {
    const text = t('health.electing_hint')
    return { tone: 'bad', title: t('health.electing', { n: leaderless.length, shards: names(leaderless) }), text }
  }
  if (down.length > 0) {
    const title = t('health.down', { n: down.length, nodes: list(down) })
    const failoverText = restartable.length > 0 ? describeFailovers(state, restartable, t) : ''
    return { tone: 'warn', title, text: joinSentences(t, [failoverText, replacedHint]) }
  }
  const { length } = view.nodes
  if (view.health.warnings.length > 0) {
    return { tone: 'warn', title: t('health.needs_attention'), text: t('health.up', { n: length }) }
  }
  return { tone: 'good', title: t('health.ok'), text: t('health.up', { n: length }) }
}

/** Describes how many shards moved off the nodes that are down, and how long that took. */
function describeFailovers(state: ClusterState, down: readonly string[], t: ClusterTranslator): string {
  const isRelevant = ({ from, at_ms }: Failover) => down.includes(from) && at_ms >= (state.downSince[from] ?? 0) - 5000
  const found = failovers(state.changes).filter(isRelevant)
  const moves = found.flatMap(each => each.moves)
  const gap = Math.max(0, ...found.map(each => each.gap_ms ?? 0))
  const restartHint = t('health.restart_soon', { nodes: joinWithAnd(t, down) })
  if (moves.length === 0) return restartHint
  const textKey = gap > 0 ? 'health.new_leaders_after' : 'health.new_leaders'
  return joinSentences(t, [t(textKey, { n: moves.length, time: formatSpan(t, gap) }), restartHint])
}
