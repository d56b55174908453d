import type { AdminResponse } from '../../api/schemas.ts'
import { AgentName } from '../components/agent-name.tsx'
import { useResource } from '../components/use-resource.ts'
import { formatNumber, formatSpan } from '../format.ts'
import { useWords } from '../words.ts'

type CpuUse = AdminResponse<'CpuUse'>

const ROWS_MAX = 10

/** The busiest sites and agents, summed over all nodes. */
export function CpuTables({ uses }: { uses: readonly CpuUse[] }) {
  const t = useWords()
  const sites = useResource<AdminResponse<'Sites'>>('sites?limit=1000').value?.sites
  const nameOf = ({ site, agent }: CpuUse) => {
    const name = sites?.find(each => each.site === site)?.name ?? site
    return agent ? (
      <>
        <AgentName agent={agent} /> ({name})
      </>
    ) : (
      name
    )
  }
  const sums = sumByOwner(uses)
  return (
    <>
      {(['site', 'agent'] as const).map(kind => {
        const rows = sums.filter(({ agent }) => (agent ? 'agent' : 'site') === kind).slice(0, ROWS_MAX)
        return (
          <section key={kind} class="card card-section">
            <h2>{t(`load.cpu_by_${kind}`)}</h2>
            {rows.length === 0 ? (
              <p class="description">{t('load.cpu_none')}</p>
            ) : (
              <table class="data-table cpu-table">
                <thead>
                  <tr>
                    <th>{t(`load.${kind}`)}</th>
                    <th>{t('load.cpu_recent')}</th>
                    <th>{t('load.cpu_total')}</th>
                  </tr>
                </thead>
                <tbody>
                  {rows.map(row => (
                    <tr key={row.agent ?? row.site}>
                      <td>{nameOf(row)}</td>
                      <td class="numeric">{formatNumber(t, 100 * row.cores)}%</td>
                      <td class="numeric">{formatSpan(t, 1000 * row.seconds)}</td>
                    </tr>
                  ))}
                </tbody>
              </table>
            )}
          </section>
        )
      })}
    </>
  )
}

function sumByOwner(uses: readonly CpuUse[]): CpuUse[] {
  const sums = new Map<string, CpuUse>()
  for (const use of uses) {
    const owner = use.agent ?? use.site
    const { seconds = 0, cores = 0 } = sums.get(owner) ?? {}
    sums.set(owner, { ...use, seconds: seconds + use.seconds, cores: cores + use.cores })
  }
  return [...sums.values()].sort((a, b) => b.cores - a.cores)
}
