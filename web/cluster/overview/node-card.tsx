import { NodeMenu } from '../actions/node-menu.tsx'
import type { MetricsSample, NodeView } from '../api/types.ts'
import { formatBytes, formatDate, formatDuration, formatNumber, formatSpan } from '../format.ts'
import { useCluster, useClusterSession } from '../use-cluster.ts'
import { useWords } from '../words.ts'
import { Sparkline } from './sparkline.tsx'

/** A node has one colour everywhere, by its place among the nodes. */
export const colorOf = (at: number) => `n-${(at % 4) + 1}`

export function NodeCard({ node, at }: { node: NodeView; at: number }) {
  const say = useWords()
  const { view, figures } = useCluster()
  const all = figures[node.node] ?? []
  const last = node.up ? all.at(-1) : undefined
  const pages = all.map(figure => figure.sockets)
  const [least, most] = [Math.min(...pages), Math.max(...pages)]
  const leads = view?.shards.filter(shard => shard.leader === node.node).length ?? 0
  const https = view?.https?.find(each => each.node === node.node)
  return (
    <li class={`card node ${colorOf(at)} ${node.up ? '' : 'down'}`}>
      <header>
        <i class="sq" />
        <h2>{node.node}</h2>
        <span class="quiet cut">{node.zone}</span>
        <span class="gap" />
        <StateTag node={node} />
        <NodeMenu node={node} pages={last?.sockets ?? null} />
      </header>
      <dl class="main-figures">
        <div>
          <dt>{say('node.sockets')}</dt>
          <dd>{last ? formatNumber(say, last.sockets) : '–'}</dd>
        </div>
        <div>
          <dt>{say('node.messages')}</dt>
          <dd>{last ? formatNumber(say, last.acks_per_s) : '–'}</dd>
        </div>
        <div>
          <dt>{say('node.leads')}</dt>
          <dd>{formatNumber(say, leads)}</dd>
        </div>
      </dl>
      {last && <MoreMetrics figures={all} last={last} />}
      {https && (https.acme || https.expires_ms) && (
        <p class="quiet https" title={https.domains.join(', ')}>
          {https.expires_ms
            ? say('node.https_until', { date: formatDate(say, https.expires_ms) })
            : say('node.https_waiting')}
        </p>
      )}
      {https?.sm && (
        <p class="quiet https" title={https.sm.domains.join(', ')}>
          {say('node.sm_until', { date: formatDate(say, https.sm.expires_ms) })}
        </p>
      )}
      <Sparkline
        class="spark"
        figures={all}
        of={figure => figure.sockets}
        isUp={node.up}
        label={say('node.chart', { node: node.node, least: formatNumber(say, least), most: formatNumber(say, most) })}
      />
    </li>
  )
}

/** The others in a row, each over its own line. */
function MoreMetrics({ figures, last }: { figures: readonly MetricsSample[]; last: MetricsSample }) {
  const say = useWords()
  const shown: [string, (figure: MetricsSample) => number | null, (value: number) => string][] = [
    [say('node.ack'), figure => figure.ack_p99_ms, value => formatSpan(say, value)],
    [say('node.cpu'), figure => figure.cpu_cores, value => formatNumber(say, value)],
    [say('node.memory'), figure => figure.memory_bytes, value => formatBytes(say, value)],
    [say('node.disk'), figure => figure.disk_free_bytes, value => formatBytes(say, value)],
  ]
  return (
    <dl class="more-figures">
      {shown.map(([name, of, write]) => {
        const value = of(last)
        return (
          <div key={name}>
            <dt>{name}</dt>
            <dd>
              {value === null ? '–' : write(value)}
              <Sparkline class="small-spark" figures={figures} of={of} isUp />
            </dd>
          </div>
        )
      })}
    </dl>
  )
}

function StateTag({ node }: { node: NodeView }) {
  const say = useWords()
  const { downSince, isLost } = useCluster()
  const { watch } = useClusterSession()
  if (!node.up && isLost) return <span class="tag warn">{say('node.silent')}</span>
  if (!node.up) {
    const since = downSince[node.node]
    const time = since && formatDuration(watch.operators.now() - since)
    return <span class="tag warn num">{time ? say('node.down_for', { time }) : say('node.down')}</span>
  }
  if (node.state === 'draining') return <span class="tag info">{say('node.draining')}</span>
  if (node.state === 'leaving') return <span class="tag info">{say('node.leaving')}</span>
  return <span class="tag ok">{say('node.up')}</span>
}
