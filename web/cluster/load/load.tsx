import type { AdminResponse } from '../../api/schemas.ts'
import { AsyncContent, Section } from '../components/section.tsx'
import { useResource } from '../components/use-resource.ts'
import { formatBytes, formatNumber, formatSpan } from '../format.ts'
import { nodeColorClass } from '../overview/node-card.tsx'
import { useCluster } from '../use-cluster.ts'
import { type ClusterKey, useWords } from '../words.ts'
import { CpuTables } from './cpu-tables.tsx'
import { LevelForm } from './level-form.tsx'
import './load.css'

const REFRESH_MS = 2000

/** Each node's load shedding level, and the diagnostics that explain it. */
export function Load() {
  const t = useWords()
  const load = useResource<AdminResponse<'ClusterLoad'>>('load', REFRESH_MS)
  return (
    <Section title={t('load.title')} description={t('load.description')}>
      <LevelForm />
      <AsyncContent resource={load}>
        {({ nodes }) => (
          <>
            <ul class="nodes">
              {nodes.map(node => (
                <LoadCard key={node.node} load={node} />
              ))}
            </ul>
            <CpuTables uses={nodes.flatMap(node => node.cpu)} />
          </>
        )}
      </AsyncContent>
    </Section>
  )
}

function LoadCard({ load }: { load: AdminResponse<'NodeLoad'> }) {
  const t = useWords()
  const index = useCluster().view?.nodes.findIndex(({ node }) => node === load.node) ?? 0
  const rows: [ClusterKey, string][] = [
    ['load.latency', load.latency_ms > 0 ? formatSpan(t, load.latency_ms) : '–'],
    ['load.memory', `${load.memory_percent}%`],
    ['load.fragmentation', `${formatNumber(t, 100 * load.allocator.fragmentation)}%`],
    ['load.debt', formatBytes(t, load.compaction_debt_bytes)],
    ['load.search_lag', formatNumber(t, load.search_lag)],
  ]
  return (
    <li class={`card node ${nodeColorClass(index)}`}>
      <header>
        <i class="node-swatch" />
        <h2>{load.node}</h2>
        <span class="spacer" />
        <span class={`tag ${load.level > 0 ? 'warn' : 'ok'}`}>
          {load.level > 0 ? t('load.level', { level: load.level }) : t('load.normal')}
        </span>
      </header>
      <table class="data-table diagnostics">
        <tbody>
          {rows.map(([name, value]) => (
            <tr key={name}>
              <th scope="row">{t(name)}</th>
              <td class="numeric">{value}</td>
            </tr>
          ))}
        </tbody>
      </table>
    </li>
  )
}
