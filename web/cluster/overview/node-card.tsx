import { NodeMenu } from '../actions/node-menu.tsx'
import type { MetricsSample, NodeView } from '../api/types.ts'
import { formatBytes, formatDate, formatDuration, formatNumber, formatSpan } from '../format.ts'
import { useCluster, useClusterSession } from '../use-cluster.ts'
import { useWords } from '../words.ts'
import { Sparkline } from './sparkline.tsx'

/** A node has the same color everywhere, chosen by its index in the node list. */
export const nodeColorClass = (index: number) => `node-color-${(index % 4) + 1}`

export function NodeCard({ node, index }: { node: NodeView; index: number }) {
  const t = useWords()
  const { view, metrics } = useCluster()
  const samples = metrics[node.node] ?? []
  const last = node.up ? samples.at(-1) : undefined
  const connections = samples.map(sample => sample.sockets)
  const [min, max] = [Math.min(...connections), Math.max(...connections)]
  const leaderCount = view?.shards.filter(shard => shard.leader === node.node).length ?? 0
  const https = view?.https.find(each => each.node === node.node)
  return (
    <li class={`card node ${nodeColorClass(index)} ${node.up ? '' : 'down'}`}>
      <header>
        <i class="node-swatch" />
        <h2>{node.node}</h2>
        <span class="muted truncate">{node.zone}</span>
        <span class="spacer" />
        <StateTag node={node} />
        <NodeMenu node={node} connections={last?.sockets ?? null} />
      </header>
      <dl class="primary-stats">
        <div>
          <dt>{t('node.connections')}</dt>
          <dd>{last ? formatNumber(t, last.sockets) : '–'}</dd>
        </div>
        <div>
          <dt>{t('node.messages')}</dt>
          <dd>{last ? formatNumber(t, last.acks_per_s) : '–'}</dd>
        </div>
        <div>
          <dt>{t('node.leaders')}</dt>
          <dd>{formatNumber(t, leaderCount)}</dd>
        </div>
      </dl>
      {last && <MoreMetrics metrics={samples} last={last} />}
      {https && (https.acme || https.expires_ms) && (
        <p class="muted https" title={https.domains.join(', ')}>
          {https.expires_ms
            ? t('node.https_until', { date: formatDate(t, https.expires_ms) })
            : t('node.https_waiting')}
        </p>
      )}
      {https?.sm && (
        <p class="muted https" title={https.sm.domains.join(', ')}>
          {t('node.sm_until', { date: formatDate(t, https.sm.expires_ms) })}
        </p>
      )}
      <Sparkline
        class="sparkline"
        metrics={samples}
        select={sample => sample.sockets}
        isUp={node.up}
        label={t('node.chart', { node: node.node, least: formatNumber(t, min), most: formatNumber(t, max) })}
      />
    </li>
  )
}

/** A row of secondary metrics, each with its own sparkline. */
function MoreMetrics({ metrics, last }: { metrics: readonly MetricsSample[]; last: MetricsSample }) {
  const t = useWords()
  const stats: [string, (sample: MetricsSample) => number | null, (value: number) => string][] = [
    [t('node.ack'), sample => sample.ack_p99_ms, value => formatSpan(t, value)],
    [t('node.cpu'), sample => sample.cpu_cores, value => formatNumber(t, value)],
    [t('node.memory'), sample => sample.memory_bytes, value => formatBytes(t, value)],
    [t('node.disk'), sample => sample.disk_free_bytes, value => formatBytes(t, value)],
  ]
  return (
    <dl class="secondary-stats">
      {stats.map(([name, select, format]) => {
        const value = select(last)
        return (
          <div key={name}>
            <dt>{name}</dt>
            <dd>
              {value === null ? '–' : format(value)}
              <Sparkline class="small-sparkline" metrics={metrics} select={select} isUp />
            </dd>
          </div>
        )
      })}
    </dl>
  )
}

function StateTag({ node }: { node: NodeView }) {
  const t = useWords()
  const { downSince, isDisconnected } = useCluster()
  const { poller } = useClusterSession()
  if (!node.up && isDisconnected) return <span class="tag warn">{t('node.unresponsive')}</span>
  if (!node.up) {
    const since = downSince[node.node]
    const time = since && formatDuration(poller.client.now() - since)
    return <span class="tag warn numeric">{time ? t('node.down_for', { time }) : t('node.down')}</span>
  }
  if (node.state === 'draining') return <span class="tag info">{t('node.draining')}</span>
  if (node.state === 'leaving') return <span class="tag info">{t('node.leaving')}</span>
  return <span class="tag ok">{t('node.up')}</span>
}
