// Describes the effect of each operator action on the cluster, and the reason if it is refused.
// Invariant: no action is allowed that would leave a shard without a quorum.
import type { RequestOptions } from '../api/admin-client.ts'
import type { ClusterView, NodeView, ReplicaView, ShardView } from '../api/types.ts'
import { formatNumber, joinSentences, joinWithAnd } from '../format.ts'
import { shardsLosingQuorum } from '../overview/quorum.ts'
import type { ClusterTranslator } from '../words.ts'

export interface Plan {
  title: string
  /** Describes the effect of the action. */
  text: string
  /** The reason why the action is not possible now, or null. */
  refusal: string | null
  confirmLabel: string
  isDanger?: boolean
  path: string
  request: RequestOptions
}

/** Called on every render, because the cluster can change while the dialog is open. */
export type Planner = (view: ClusterView, t: ClusterTranslator) => Plan

/** At least this many active nodes must remain after a removal. */
const ACTIVE_MIN = 3
/** A replica that is further behind cannot lead. */
const LEADER_LAG_MAX = 1000

const isActive = (node: NodeView) => node.up && node.state === 'active'

function setState(node: string, state: 'active' | 'draining' | 'leaving') {
  return { path: `nodes/${node}/state`, request: { method: 'PUT', body: { state } } as const }
}

/** Explains why stopping a node would lose a quorum. Returns null if it would not. */
function quorumBlocker(node: string, { shards, nodes }: ClusterView, t: ClusterTranslator): string | null {
  const lost = shardsLosingQuorum(node, shards, nodes)
  if (lost.length === 0) return null
  const down = nodes.filter(each => !each.up && each.node !== node).map(each => each.node)
  return joinSentences(t, [
    down.length > 0 ? t('quorum.nodes_down', { n: down.length, nodes: joinWithAnd(t, down) }) : '',
    lost.length === shards.length
      ? t('quorum.all_would_lose', { node })
      : t('quorum.would_lose', { n: lost.length, shards: joinWithAnd(t, lost), node }),
  ])
}

const shardsLedBy = (node: string, view: ClusterView) => view.shards.filter(shard => shard.leader === node).length

export const drainNode =
  (node: string, connections: number | null): Planner =>
  (view, t) => ({
    title: t('drain.confirm', { node }),
    text: joinSentences(t, [
      t('drain.moves_leaders', { n: shardsLedBy(node, view) }),
      connections === null
        ? t('drain.moves_connections')
        : t('drain.moves_connection_count', { n: connections, pages: formatNumber(t, connections) }),
      t('drain.keeps_replicas'),
    ]),
    refusal: quorumBlocker(node, view, t),
    confirmLabel: t('drain.submit', { node }),
    ...setState(node, 'draining'),
  })

export const returnToService =
  (node: string): Planner =>
  (_, t) => ({
    title: t('undrain.confirm', { node }),
    text: t('undrain.description'),
    refusal: null,
    confirmLabel: t('undrain.submit'),
    ...setState(node, 'active'),
  })

export const removeNode =
  (node: string): Planner =>
  (view, t) => {
    const remaining = view.nodes.filter(each => isActive(each) && each.node !== node).length
    const isUp = view.nodes.some(each => each.node === node && each.up)
    const tooFewNodes = remaining < ACTIVE_MIN ? t('remove_node.too_few_nodes', { n: remaining }) : null
    return {
      title: t('remove_node.confirm', { node }),
      text: joinSentences(t, [
        t(isUp ? 'remove_node.description' : 'remove_node.rebuilds_replicas'),
        t('remove_node.warning'),
      ]),
      refusal: tooFewNodes ?? (isUp ? quorumBlocker(node, view, t) : null),
      confirmLabel: t('remove_node.submit', { node }),
      isDanger: true,
      ...setState(node, 'leaving'),
    }
  }

/** Transfers the leadership of a shard to another node. */
export const transferLeader =
  (name: string, to: string): Planner =>
  (view, t) => {
    const shard = view.shards.find(each => each.shard === name)
    return {
      title: t('transfer_leader.confirm', { node: to, shard: name }),
      text: t('transfer_leader.description'),
      refusal: leaderBlocker(
        shard,
        view.nodes.find(node => node.node === to),
        t,
      ),
      confirmLabel: t('transfer_leader.submit'),
      path: `shards/${name}/leader`,
      request: { method: 'POST', body: { to } },
    }
  }

function leaderBlocker(shard: ShardView | undefined, node: NodeView | undefined, t: ClusterTranslator): string | null {
  const replica = shard?.replicas.find(each => each.node === node?.node)
  if (!node?.up) return t('transfer_leader.down', { node: node?.node ?? '' })
  if (node.state !== 'active') return t('transfer_leader.drained', { node: node.node })
  if (!shard?.leader) return t('transfer_leader.electing')
  if (!replica || replica.voter === false || (replica.lag ?? 0) > LEADER_LAG_MAX) {
    return t('transfer_leader.behind', { node: node.node })
  }
  return null
}

/** The nodes that a replica of this shard can move to. */
export function moveTargets(shard: ShardView, nodes: readonly NodeView[]): string[] {
  const replicaNodes = new Set(shard.replicas.map(replica => replica.node))
  return nodes.filter(node => isActive(node) && !replicaNodes.has(node.node)).map(node => node.node)
}

export const moveReplica =
  (shard: ShardView, replica: ReplicaView, to: string): Planner =>
  (view, t) => {
    const isPossible = moveTargets(shard, view.nodes).includes(to)
    return {
      title: t('move_replica.confirm', { shard: shard.shard }),
      text: t('move_replica.description', { from: replica.node, to: to || '–' }),
      refusal: isPossible ? null : t('move_replica.no_target', { shard: shard.shard }),
      confirmLabel: t('move_replica.submit'),
      path: `replicas/${replica.replica}/move`,
      request: { method: 'POST', body: { to } },
    }
  }
