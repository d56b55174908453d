import { Avatar } from '../../ui/avatar.tsx'
import { SegmentedControl } from '../components/form.tsx'
import { AsyncContent } from '../components/section.tsx'
import { useConditionWords } from '../routing/words.ts'
import { useResource } from '../site/use-site.ts'
import { type AdminKey, type AdminTranslator, useWords } from '../words.ts'
import { countMetricOf, DIMENSIONS, type Dimension, useDimensions } from './dimensions.ts'
import { type Figure, type Metric, NO_TEAM } from './figure.ts'
import { FigureButton } from './figure-sheet.tsx'
import {
  formatPercent,
  formatPercentile,
  type Query,
  type Report,
  type ReportMetrics,
  reportPath,
  satisfaction,
} from './report.ts'

interface Props {
  query: Query
  dimension: Dimension
  onDimension: (dimension: Dimension) => void
  onOpen: (figure: Figure) => void
}

/** One row for each agent, team, label, channel or mailbox. */
export function Breakdown({ query, dimension, onDimension, onOpen }: Props) {
  const t = useWords()
  const tCondition = useConditionWords()
  const hasTeams = useResource('desk').value !== undefined
  const names = useDimensions()[dimension]
  const path = reportPath({ ...query, group_by: dimension })
  const resource = useResource<Report>(path)
  const count = countMetricOf(dimension)
  const nameOf = (row: ReportMetrics) => {
    const id = row[dimension] ?? ''
    if (dimension === 'team' && id === NO_TEAM) return t('reports.no_team')
    if (dimension === 'team') {
      const removed = row.name ? t('reports.removed_agent', { name: row.name }) : tCondition('step.removed_team')
      return names.get(id) ?? (hasTeams ? removed : '…')
    }
    return (
      names.get(id) ??
      row.name ??
      (id || t(dimension === 'mailbox' ? 'reports.removed_mailboxes' : 'reports.other_labels'))
    )
  }
  const cellOf = (row: ReportMetrics, [name, format, metric]: Column) => {
    const [id, value] = [row[dimension], format(row)]
    if (!metric || !id) return value
    const count = countOf(row, metric)
    const figure = { title: `${nameOf(row)} · ${t(name)}`, metric, count, query: { ...query, [dimension]: id } }
    return (
      <FigureButton figure={figure} onOpen={onOpen}>
        {value}
      </FigureButton>
    )
  }
  return (
    <section class="chart-section breakdown">
      <SegmentedControl
        label={t('reports.breakdown')}
        value={dimension}
        options={DIMENSIONS.map(each => [each, t(`reports.by_${each}`)] as const)}
        onPick={onDimension}
      />
      <AsyncContent path={path} resource={resource}>
        {report => {
          const rows = report.rows.filter(row => row[dimension] != null).sort((a, b) => b[count] - a[count])
          if (rows.length === 0) return <p class="muted">{t('reports.empty')}</p>
          const columns = columnsOf(dimension, rows, t)
          const cellClass = (index: number) => `align-end numeric ${index > 1 ? 'hide-on-phone' : ''}`
          return (
            <div class="table">
              <table>
                <thead>
                  <tr>
                    <th>{t(`reports.${dimension}`)}</th>
                    {columns.map(([name], index) => (
                      <th key={name} class={cellClass(index)}>
                        {t(name)}
                      </th>
                    ))}
                  </tr>
                </thead>
                <tbody>
                  {rows.map(row => (
                    <tr key={row[dimension]}>
                      <td>
                        <span class="person">
                          {row.agent && <Avatar name={nameOf(row)} id={row.agent} size={24} />}
                          <span class="truncate" dir="auto">
                            {nameOf(row)}
                          </span>
                        </span>
                      </td>
                      {columns.map((column, index) => (
                        <td key={column[0]} class={cellClass(index)}>
                          {cellOf(row, column)}
                        </td>
                      ))}
                    </tr>
                  ))}
                </tbody>
              </table>
            </div>
          )
        }}
      </AsyncContent>
    </section>
  )
}

type Column = readonly [name: AdminKey, format: (row: ReportMetrics) => string, metric?: ColumnMetric]
type ColumnMetric = Exclude<Metric, `${string}_breached` | `bot_${string}` | 'enrolled' | 'converted'>

const slaCount = ({ sla }: ReportMetrics, outcome: 'met' | 'breached') =>
  sla ? sla.first_response[outcome] + sla.next_response[outcome] : 0

/** How many conversations are behind a cell. */
function countOf(row: ReportMetrics, metric: ColumnMetric): number {
  if (metric === 'first_response' || metric === 'resolution') return row[metric].count
  if (metric === 'breached') return slaCount(row, 'breached')
  return metric === 'rated' ? row.csat.ratings : (row[metric] ?? 0)
}

function columnsOf(dimension: Dimension, rows: readonly ReportMetrics[], t: AdminTranslator): Column[] {
  const numbers = new Intl.NumberFormat(t.locale, { maximumFractionDigits: 1 })
  const formatNumber = (value: number | null) => (value === null ? '–' : numbers.format(value))
  const count = countMetricOf(dimension)
  const hasSla = rows.some(row => slaCount(row, 'met') + slaCount(row, 'breached') > 0)
  const columns: (Column | false)[] = [
    [`reports.${count}`, row => formatNumber(row[count]), count],
    [
      'reports.first_response',
      row => formatPercentile(row.first_response.p50, row.first_response, t),
      'first_response',
    ],
    ['reports.resolution', row => formatPercentile(row.resolution.p50, row.resolution, t), 'resolution'],
    hasSla && ['reports.breaches', row => formatNumber(slaCount(row, 'breached')), 'breached'],
    dimension === 'label' && ['reports.labelled', row => formatNumber(row.labelled)],
    dimension === 'team' && ['reports.left', row => formatNumber(row.left), 'left'],
    dimension === 'agent' && ['reports.peak', row => formatNumber(row.presence?.load_max ?? null)],
    ['reports.satisfaction', row => formatPercent(satisfaction(row), t), 'rated'],
  ]
  return columns.filter(column => column !== false)
}
