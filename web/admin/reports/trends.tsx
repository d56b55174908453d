import { useWords } from '../words.ts'
import { BarChart, LineChart } from './charts.tsx'
import type { Figure } from './figure.ts'
import { FigureButton } from './figure-sheet.tsx'
import { type DurationStats, formatDuration, formatPercentile, type Query, type ReportMetrics } from './report.ts'

export type Interval = 'hour' | 'day'

interface Props {
  rows: readonly ReportMetrics[]
  query: Query & { zone: string }
  interval: Interval
  count: 'opened' | 'closed'
  onOpen: (figure: Figure) => void
}

/** Volume and first response time per hour or day, as charts and as a table. */
export function Trends({ rows, query, interval, count, onOpen }: Props) {
  const t = useWords()
  const numbers = new Intl.NumberFormat(t.locale)
  const date = { day: 'numeric', month: 'short', timeZone: query.zone } as const
  const hour = { hour: '2-digit', minute: '2-digit', timeZone: query.zone } as const
  const isHourly = interval === 'hour'
  const short = new Intl.DateTimeFormat(t.locale, isHourly && rows.length <= 25 ? hour : date)
  const long = new Intl.DateTimeFormat(t.locale, { weekday: 'short', ...date, ...(isHourly && hour) })
  const columns = rows.map(({ from }) => ({ key: String(from), label: short.format(from), title: long.format(from) }))
  const counts = rows.map(row => row[count])
  const medians = rows.map(row => row.first_response.p50)
  const time = (times: DurationStats, name: 'p50' | 'p90') => formatPercentile(times[name], times, t)
  const volumeTitle = t(`reports.per_${interval}`, { name: t(`reports.${count}`) })
  const responseTitle = t(`reports.per_${interval}`, { name: t('reports.first_response') })
  const figureOf = (row: ReportMetrics, metric: typeof count | 'first_response' | 'resolution', value: string) => {
    // The server rounds timestamps to hours, but in some zones a day begins between two hours.
    const period = !isHourly && row.time ? { from: row.time, to: row.time } : { from: row.from, to: row.to }
    const counted = row[metric]
    const figure = {
      title: `${long.format(row.from)} · ${t(`reports.${metric}`)}`,
      metric,
      count: typeof counted === 'number' ? counted : counted.count,
      query: { ...query, ...period },
    }
    return (
      <FigureButton figure={figure} onOpen={onOpen}>
        {value}
      </FigureButton>
    )
  }
  return (
    <>
      <section class="chart-section">
        <h2 class="label">{volumeTitle}</h2>
        <BarChart
          title={volumeTitle}
          columns={columns}
          values={counts}
          isLastIncomplete={(rows[rows.length - 1]?.to ?? 0) > Date.now()}
          format={value => numbers.format(value)}
        />
      </section>
      {medians.some(ms => ms !== null) && (
        <section class="chart-section">
          <h2 class="label">{responseTitle}</h2>
          <LineChart
            title={responseTitle}
            columns={columns}
            lines={[
              { name: t('reports.median'), values: medians },
              { name: t('reports.p90'), values: rows.map(row => row.first_response.p90) },
            ]}
            format={ms => (ms ? formatDuration(ms, t) : '0')}
          />
        </section>
      )}
      <details>
        <summary>{t('reports.as_table')}</summary>
        <div class="table">
          <table>
            <thead>
              <tr>
                <th>{t('hours.date')}</th>
                <th class="align-end">{t(`reports.${count}`)}</th>
                <th class="align-end">{t('reports.first_response')}</th>
                <th class="align-end hide-on-phone">{t('reports.p90')}</th>
                <th class="align-end hide-on-phone">{t('reports.resolution')}</th>
              </tr>
            </thead>
            <tbody>
              {rows.map(row => (
                <tr key={row.from}>
                  <td>{long.format(row.from)}</td>
                  <td class="align-end numeric">{figureOf(row, count, numbers.format(row[count]))}</td>
                  <td class="align-end numeric">{figureOf(row, 'first_response', time(row.first_response, 'p50'))}</td>
                  <td class="align-end numeric hide-on-phone">
                    {figureOf(row, 'first_response', time(row.first_response, 'p90'))}
                  </td>
                  <td class="align-end numeric hide-on-phone">
                    {figureOf(row, 'resolution', time(row.resolution, 'p50'))}
                  </td>
                </tr>
              ))}
            </tbody>
          </table>
        </div>
      </details>
    </>
  )
}
