// Who led a shard in the last ten minutes, as parts of one line.
import type { LeaderChange, ShardView } from '../api/types.ts'

export interface LaneSegment {
  node: string
  /** Shares of the line, 0 to 1. */
  from: number
  until: number
  /** For how long nobody led before, if that is known and was seen. */
  gap_ms: number | null
}

/** The parts of one shard's line that ends now. `changes`: of all shards, oldest first. */
export function laneSegments(
  shard: ShardView,
  changes: readonly LeaderChange[],
  now: number,
  shown_ms: number,
): LaneSegment[] {
  const share = (at: number) => Math.min(1, Math.max(0, (at - now + shown_ms) / shown_ms))
  const own = changes.filter(change => change.shard === shard.shard)
  return own.flatMap((change, at) => {
    const isLast = at === own.length - 1
    // The nodes' histories may be a moment behind what the shard says itself.
    const isOver = isLast && change.node !== shard.leader
    const end = change.until_ms ?? own[at + 1]?.from_ms ?? (isOver ? now - 1000 : now)
    const stretch = { node: change.node, from: share(change.from_ms), until: share(end), gap_ms: change.gap_ms }
    return stretch.until > stretch.from ? [stretch] : []
  })
}
