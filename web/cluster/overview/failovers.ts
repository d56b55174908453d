// Groups related leader changes into failovers.
import type { LeaderChange } from '../api/types.ts'

/** Leader changes away from one node within this time are assumed to have the same cause. */
const GROUP_WINDOW_MS = 10_000

export interface Failover {
  at_ms: number
  /** The node that led before. */
  from: string
  moves: { shard: string; to: string }[]
  /** The longest time that one of the shards had no leader, or null if it is unknown. */
  gap_ms: number | null
}

/**
 * Returns the failovers, newest first. A node that leads again after a restart also counts, because the shard had no
 * leader in between.
 */
export function failovers(changes: readonly LeaderChange[]): Failover[] {
  const last = new Map<string, LeaderChange>()
  const found: Failover[] = []
  for (const change of changes) {
    const previous = last.get(change.shard)
    last.set(change.shard, change)
    if (!previous || (previous.node === change.node && !change.gap_ms)) continue
    const { shard, node: to, from_ms, gap_ms } = change
    const group = found.find(each => each.from === previous.node && from_ms - each.at_ms < GROUP_WINDOW_MS)
    if (!group) found.unshift({ at_ms: from_ms, from: previous.node, moves: [{ shard, to }], gap_ms })
    else {
      group.moves.push({ shard, to })
      if (gap_ms !== null) group.gap_ms = Math.max(group.gap_ms ?? 0, gap_ms)
    }
  }
  for (const { moves } of found) moves.sort((a, b) => numberOf(a.shard) - numberOf(b.shard))
  return found
}

const numberOf = (shard: string) => Number(shard.slice(1))
