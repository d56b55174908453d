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
    down.length > 0 ? t('act.is_down', { n: down.length, nodes: joinWithAnd(t, down) }) : '',
    lost.length === shards.length
      ? t('act.no_shard', { node })
      : t('act.no_majority', { n: lost.length, shards: joinWithAnd(t, lost), node }),
  ])
}

const shardsLedBy = (node: string, view: ClusterView) => view.shards.filter(shard => shard.leader === node).length

export const drainNode =
  (node: string, connections: number | null): Planner =>
  (view, t) => ({
    title: t('drain.ask', { node }),
    text: joinSentences(t, [
      t('drain.leads', { n: shardsLedBy(node, view) }),
      connections === null
        ? t('drain.clients')
        : t('drain.pages', { n: connections, pages: formatNumber(t, connections) }),
      t('drain.stays'),
    ]),
    refusal: quorumBlocker(node, view, t),
    confirmLabel: t('drain.go', { node }),
    ...setState(node, 'draining'),
  })

export const returnToService =
  (node: string): Planner =>
  (_, t) => ({
    title: t('serve.ask', { node }),
    text: t('serve.text'),
    refusal: null,
    confirmLabel: t('serve.go'),
    ...setState(node, 'active'),
  })

export const removeNode =
  (node: string): Planner =>
  (view, t) => {
    const left = view.nodes.filter(each => isActive(each) && each.node !== node).length
    const isUp = view.nodes.some(each => each.node === node && each.up)
    const few = left < ACTIVE_MIN ? t('remove.few', { n: left }) : null
    return {
      title: t('remove.ask', { node }),
      text: joinSentences(t, [t(isUp ? 'remove.text' : 'remove.lost'), t('remove.forever')]),
      refusal: few ?? (isUp ? quorumBlocker(node, view, t) : null),
      confirmLabel: t('remove.go', { node }),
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
      title: t('lead.ask', { node: to, shard: name }),
      text: t('lead.text'),
      refusal: leaderBlocker(
        shard,
        view.nodes.find(node => node.node === to),
        t,
      ),
      confirmLabel: t('lead.go'),
      path: `shards/${name}/leader`,
      request: { method: 'POST', body: { to } },
    }
  }

function leaderBlocker(shard: ShardView | undefined, node: NodeView | undefined, t: ClusterTranslator): string | null {
  const replica = shard?.replicas.find(each => each.node === node?.node)
  if (!node?.up) return t('lead.down', { node: node?.node ?? '' })
  if (node.state !== 'active') return t('lead.drained', { node: node.node })
  if (!shard?.leader) return t('lead.electing')
  if (!replica || replica.voter === false || (replica.lag ?? 0) > LEADER_LAG_MAX) {
    return t('lead.behind', { node: node.node })
  }
  return null
}

/** The nodes that a replica of this shard can move to. */
export function moveTargets(shard: ShardView, nodes: readonly NodeView[]): string[] {
  const holders = new Set(shard.replicas.map(replica => replica.node))
  return nodes.filter(node => isActive(node) && !holders.has(node.node)).map(node => node.node)
}

export const moveReplica =
  (shard: ShardView, replica: ReplicaView, to: string): Planner =>
  (view, t) => {
    const isPossible = moveTargets(shard, view.nodes).includes(to)
    return {
      title: t('move.ask', { shard: shard.shard }),
      text: t('move.text', { from: replica.node, to: to || '–' }),
      refusal: isPossible ? null : t('move.nowhere', { shard: shard.shard }),
      confirmLabel: t('move.go'),
      path: `replicas/${replica.replica}/move`,
      request: { method: 'POST', body: { to } },
    }
  }
