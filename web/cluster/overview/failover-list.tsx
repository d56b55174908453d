import { useState } from 'preact/hooks'
import { formatSpan, formatTime, joinWithAnd } from '../format.ts'
import { useCluster } from '../use-cluster.ts'
import { useWords } from '../words.ts'
import { type Failover, failovers } from './failovers.ts'

const SHOWN_FIRST = 5

/** Lists the leader changes, and how long the shards had no leader. */
export function FailoverList() {
  const t = useWords()
  const { changes } = useCluster()
  const [isExpanded, setExpanded] = useState(false)
  const found = failovers(changes)
  const shown = isExpanded ? found : found.slice(0, SHOWN_FIRST)
  return (
    <section class="failovers" aria-labelledby="failovers">
      <h2 id="failovers">{t('failover.title')}</h2>
      {found.length === 0 && <p class="description">{t('failover.empty')}</p>}
      {found.length > 0 && (
        <ol class="card">
          {shown.map(each => (
            <FailoverRow key={`${each.at_ms} ${each.from}`} failover={each} />
          ))}
        </ol>
      )}
      {found.length > shown.length && (
        <button type="button" class="btn" onClick={() => setExpanded(true)}>
          {t('failover.show_all')}
        </button>
      )}
    </section>
  )
}

function FailoverRow({ failover: { at_ms, from, moves, gap_ms } }: { failover: Failover }) {
  const t = useWords()
  const shards = joinWithAnd(
    t,
    moves.map(move => move.shard),
  )
  const to = joinWithAnd(t, [...new Set(moves.map(move => move.to))].sort())
  return (
    <li>
      <time class="numeric" dateTime={new Date(at_ms).toISOString()}>
        {formatTime(t, at_ms)}
      </time>
      <span>{t(to === from ? 'failover.reelected' : 'failover.moved', { shards, from, to })}</span>
      <span class="numeric muted">{gap_ms !== null && t('failover.gap', { time: formatSpan(t, gap_ms) })}</span>
    </li>
  )
}
