// The leader changes that this page has observed. They replace the server's history when the nodes run an older build
// that has none.
import type { LeaderChange, ShardView } from './types.ts'

const CHANGES_MAX = 1000

export class LeaderHistory {
  readonly changes: LeaderChange[] = []
  readonly #last = new Map<string, LeaderChange>()

  /** `shards` must name only leaders that respond. Returns true if a leader has changed. */
  record(shards: readonly ShardView[], now: number): boolean {
    let hasChanged = false
    for (const { shard, leader, epoch } of shards) {
      const last = this.#last.get(shard)
      if (last && last.until_ms === null && last.node === leader) continue
      if (last && last.until_ms === null) last.until_ms = now
      hasChanged ||= last !== undefined
      if (!leader) continue
      const next = { shard, node: leader, epoch, from_ms: now, until_ms: null, gap_ms: null }
      this.#last.set(shard, next)
      this.changes.push(next)
    }
    this.changes.splice(0, this.changes.length - CHANGES_MAX)
    return hasChanged
  }
}
