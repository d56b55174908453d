// Checks whether shards have a majority of their voters. A shard without a quorum cannot serve requests.
import type { NodeView, ReplicaView, ShardView } from '../api/types.ts'

function upVoters(shard: ShardView, nodes: readonly NodeView[], stoppedNode?: string): { up: number; all: number } {
  const up = new Set(nodes.filter(node => node.up && node.node !== stoppedNode).map(node => node.node))
  const voters = shard.replicas.filter(replica => replica.voter !== false)
  // A replica that is behind cannot take over from a node that stops now.
  const isAvailable = (replica: ReplicaView) => up.has(replica.node) && !(stoppedNode && !replica.caught_up)
  return { up: voters.filter(isAvailable).length, all: voters.length }
}

export function hasQuorum(shard: ShardView, nodes: readonly NodeView[], stoppedNode?: string): boolean {
  const { up, all } = upVoters(shard, nodes, stoppedNode)
  return 2 * up > all
}

/** The shards that would have no majority if this node stopped now. */
export function shardsLosingQuorum(node: string, shards: readonly ShardView[], nodes: readonly NodeView[]): string[] {
  const losesQuorum = (shard: ShardView) =>
    !hasQuorum(shard, nodes, node) && shard.replicas.some(replica => replica.node === node)
  return shards.filter(losesQuorum).map(shard => shard.shard)
}
