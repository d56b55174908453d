import { useState } from 'preact/hooks'
import { findLast } from '../../ui/list.ts'
import { ShardMenu } from '../actions/shard-menu.tsx'
import type { ClusterView, NodeView, ReplicaView, ShardView } from '../api/types.ts'
import { formatNumber, formatShortTime, formatSpan } from '../format.ts'
import { useCluster, useClusterSession } from '../use-cluster.ts'
import { type ClusterTranslator, useWords } from '../words.ts'
import { nodeColorClass } from './node-card.tsx'
import { hasQuorum } from './quorum.ts'
import { WINDOW_MS } from './sparkline.tsx'
import { timelineSegments } from './timeline.ts'

/** With more nodes than this, the columns show only the leader and the lagging replicas. */
const COLUMNS_MAX = 5
/** With more shards than this, the unchanged ones collapse into one row. */
const ROWS_MAX = 24
/** A smaller lag is normal, because some log entries are always in flight. */
const LAG_MIN = 20
/** Shorter timeline segments have no room for the node's name, or for the failover time. */
const NAME_LABEL_SHARE_MIN = 0.03
const GAP_LABEL_SHARE_MIN = 0.13
/** A new leader is highlighted for this long. */
const FRESH_MS = 120_000
const AXIS = [10, 8, 6, 4, 2]
/** Keeps the marker of a node that has just gone down inside the timeline. */
const OUTAGE_SHARE_MAX = 0.96
const OUTAGE_WIDTH = 0.08

/** One row for each shard, with its current leader and its leaders in the last ten minutes. */
export function ShardTable({ view }: { view: ClusterView }) {
  const t = useWords()
  const { changes, isDisconnected } = useCluster()
  const now = useClusterSession().poller.client.now()
  const [isExpanded, setExpanded] = useState(false)
  const hasColumns = view.nodes.length <= COLUMNS_MAX
  const isNotable = (shard: ShardView) =>
    !shard.leader ||
    changes.some(
      change => change.shard === shard.shard && change.gap_ms !== null && change.from_ms > now - WINDOW_MS,
    ) ||
    shard.replicas.some(replica => replica.copy || (replica.lag ?? 0) >= LAG_MIN)
  // Shards without a quorum come first. An election ends too quickly to be worth reordering the rows.
  const hasLostQuorum = (shard: ShardView) => !shard.leader && !hasQuorum(shard, view.nodes)
  const sorted = [...view.shards].sort((a, b) => Number(hasLostQuorum(b)) - Number(hasLostQuorum(a)))
  const shown = isExpanded || view.shards.length <= ROWS_MAX ? sorted : sorted.filter(isNotable)
  const hiddenCount = sorted.length - shown.length
  return (
    <div class="card shards">
      <table>
        <thead>
          <tr>
            <th>{t('shard.title')}</th>
            {hasColumns && view.nodes.map(node => <th key={node.node}>{node.node}</th>)}
            {!hasColumns && <th>{t('shard.leader')}</th>}
            {!hasColumns && <th>{t('shard.lag')}</th>}
            <th class="history">
              <span class="sr-only">{t('shard.history')}</span>
              <Axis now={now} />
            </th>
          </tr>
        </thead>
        <tbody>
          {shown.map(shard => (
            <tr key={shard.shard} class={shard.leader || isDisconnected ? '' : 'leaderless'}>
              <th scope="row">
                <ShardMenu shard={shard} />
                {shard.shard === 'g0' && <span class="muted"> {t('shard.meta')}</span>}
              </th>
              {hasColumns ? (
                view.nodes.map((node, index) => (
                  <td key={node.node}>
                    <Replica shard={shard} node={node} index={index} now={now} />
                  </td>
                ))
              ) : (
                <LeaderAndLag shard={shard} nodes={view.nodes} />
              )}
              <td class="history">
                <Timeline shard={shard} now={now} nodes={view.nodes} />
              </td>
            </tr>
          ))}
        </tbody>
      </table>
      {hiddenCount > 0 && (
        <button type="button" class="btn ghost" onClick={() => setExpanded(true)}>
          {t('shard.more_unchanged', { n: hiddenCount })}
        </button>
      )}
    </div>
  )
}

/** The time axis, with a marker for each node that went down. */
function Axis({ now }: { now: number }) {
  const t = useWords()
  const outages = useOutages(now)
  const isFree = (share: number) => outages.every(outage => Math.abs(outage.share - share) > OUTAGE_WIDTH)
  return (
    <span class="axis" aria-hidden="true">
      {AXIS.map(minutes => (
        <span key={minutes}>{isFree(1 - minutes / 10) && formatShortTime(t, now - minutes * 60_000)}</span>
      ))}
      <span>{t('shard.now')}</span>
      {outages.map(({ node, share }) => (
        <span
          key={node}
          class="tag danger failure-label"
          style={{ insetInlineStart: percent(Math.min(share, OUTAGE_SHARE_MAX)) }}
        >
          {t('shard.node_down', { node })}
        </span>
      ))}
    </span>
  )
}

/** Returns the nodes that are down, with the timeline position at which each went down. */
function useOutages(now: number) {
  const { downSince } = useCluster()
  const outages = Object.entries(downSince).map(([node, since]) => ({
    node,
    share: (since - now + WINDOW_MS) / WINDOW_MS,
  }))
  return outages.filter(({ share }) => share > 0)
}

const percent = (share: number) => `${(100 * share).toFixed(2)}%`

interface ReplicaProps {
  shard: ShardView
  node: NodeView
  index: number
  now: number
}

/** Shows a node's state in a shard: leader, follower, lagging or no replica. */
function Replica({ shard, node, index, now }: ReplicaProps) {
  const t = useWords()
  const { changes } = useCluster()
  const replica = shard.replicas.find(each => each.node === node.node)
  if (shard.leader === node.node) {
    const newest = findLast(changes, change => change.shard === shard.shard)
    const isFresh = newest?.node === node.node && newest.gap_ms !== null && newest.from_ms > now - FRESH_MS
    return <span class={`leader ${nodeColorClass(index)} ${isFresh ? 'fresh' : ''}`}>{t('shard.role_leader')}</span>
  }
  if (!replica) return <EmptyCell label={t('shard.no_replica')} />
  if (!node.up) return <EmptyCell label={t('shard.down')} />
  if (replica.copy) return <span class="behind numeric">{describeCopy(replica.copy, t)}</span>
  if (replica.voter === false) return <span class="follower">{t('shard.catching_up')}</span>
  if ((replica.lag ?? 0) >= LAG_MIN)
    return <span class="behind numeric">{t('shard.behind', { n: replica.lag ?? 0 })}</span>
  if (shard.leader && !replica.caught_up) return <span class="behind">{t('shard.catching_up')}</span>
  return <span class="follower">{t('shard.role_follower')}</span>
}

function describeCopy(copy: NonNullable<ReplicaView['copy']>, t: ClusterTranslator): string {
  if (copy.blocked) return t('shard.waiting')
  return t('shard.copying', { percent: Math.floor((100 * copy.sent_bytes) / Math.max(copy.total_bytes, 1)) })
}

const EmptyCell = ({ label }: { label: string }) => (
  <span class="follower">
    <span aria-hidden="true">–</span>
    <span class="sr-only">{label}</span>
  </span>
)

function LeaderAndLag({ shard, nodes }: { shard: ShardView; nodes: readonly NodeView[] }) {
  const t = useWords()
  const index = nodes.findIndex(node => node.node === shard.leader)
  const node = nodes[index]
  const behind = shard.replicas.filter(replica => replica.copy || (replica.lag ?? 0) >= LAG_MIN)
  return (
    <>
      <td>
        {node ? (
          <span class={`leader ${nodeColorClass(index)}`}>{node.node}</span>
        ) : (
          <span class="tag danger">{t('shard.no_leader')}</span>
        )}
      </td>
      <td class="behind numeric">
        {behind
          .map(({ node, copy, lag }) => `${node}: ${copy ? describeCopy(copy, t) : formatNumber(t, lag ?? 0)}`)
          .join(', ')}
      </td>
    </>
  )
}

function Timeline({ shard, now, nodes }: { shard: ShardView; now: number; nodes: readonly NodeView[] }) {
  const t = useWords()
  const { changes, isDisconnected } = useCluster()
  const outages = useOutages(now)
  return (
    <div class="lane">
      {timelineSegments(shard, changes, now, WINDOW_MS).map(({ node, from, until, gap_ms }) => (
        <span
          key={`${node} ${until}`}
          class={`leader-span ${nodeColorClass(nodes.findIndex(each => each.node === node))}`}
          style={{ insetInlineStart: percent(from), width: percent(until - from) }}
        >
          {until - from > NAME_LABEL_SHARE_MIN &&
            (gap_ms && from > 0 && until - from > GAP_LABEL_SHARE_MIN
              ? t('shard.took_over_after', { node, time: formatSpan(t, gap_ms) })
              : node)}
        </span>
      ))}
      {!shard.leader && (
        <span class={`tag current ${isDisconnected ? '' : 'danger'}`}>
          {t(isDisconnected ? 'shard.unknown' : 'shard.no_leader')}
        </span>
      )}
      {outages.map(({ node, share }) => (
        <i key={node} class="failure-marker" style={{ insetInlineStart: percent(share) }} />
      ))}
    </div>
  )
}
