// The leaders of a shard in the last ten minutes, as segments of a timeline.
import type { LeaderChange, ShardView } from '../api/types.ts'

export interface TimelineSegment {
  node: string
  /** `from` and `until` are positions on the timeline, from 0 to 1. */
  from: number
  until: number
  /** How long the shard had no leader before this segment, if that is known. */
  gap_ms: number | null
}

/** Returns the segments of a shard's timeline, which ends now. `changes` covers all shards, oldest first. */
export function timelineSegments(
  shard: ShardView,
  changes: readonly LeaderChange[],
  now: number,
  window_ms: number,
): TimelineSegment[] {
  const positionOf = (time_ms: number) => Math.min(1, Math.max(0, (time_ms - now + window_ms) / window_ms))
  const history = changes.filter(change => change.shard === shard.shard)
  return history.flatMap((change, index) => {
    const isLast = index === history.length - 1
    // The nodes' histories may lag slightly behind the shard's current state.
    const hasEnded = isLast && change.node !== shard.leader
    const end = change.until_ms ?? history[index + 1]?.from_ms ?? (hasEnded ? now - 1000 : now)
    const segment = {
      node: change.node,
      from: positionOf(change.from_ms),
      until: positionOf(end),
      gap_ms: change.gap_ms,
    }
    return segment.until > segment.from ? [segment] : []
  })
}
