import { useWords } from '../words.ts'
import type { Figure, Metric } from './figure.ts'
import { FigureButton } from './figure-sheet.tsx'
import { formatPercent, formatPercentile, type Query, type ReportMetrics, ratio, satisfaction } from './report.ts'

interface Props {
  total: ReportMetrics
  /** The metrics of the previous period. */
  previousTotal: ReportMetrics | undefined
  /** The number of new live chats, or null if the period or the filter has no such figure. */
  chats: number | null
  count: 'opened' | 'closed'
  query: Query
  onOpen: (figure: Figure) => void
}

interface Card {
  name: string
  value: string
  detail: string
  metric: Metric
  /** How many conversations are behind the value. */
  count: number
}

/** The key metrics for the whole period. Metrics that are unavailable for the selected filter are omitted. */
export function SummaryCards({ total, previousTotal, chats, count, query, onOpen }: Props) {
  const t = useWords()
  const numbers = new Intl.NumberFormat(t.locale)
  const change = previousTotal && previousTotal[count] > 0 ? total[count] / previousTotal[count] - 1 : null
  const { abandoned, abandonment, left, sla } = total
  const duration = (name: string, times: ReportMetrics['resolution'], metric: Metric) => ({
    name,
    metric,
    count: times.count,
    value: formatPercentile(times.p50, times, t),
    detail: times.p90 === null ? '' : t('reports.p90_within', { time: formatPercentile(times.p90, times, t) }),
  })
  const cards: (Card | false)[] = [
    {
      name: t(`reports.${count}`),
      metric: count,
      count: total[count],
      value: numbers.format(total[count]),
      detail:
        change === null ? '' : t('reports.change', { share: formatPercent(change, t, { signDisplay: 'exceptZero' }) }),
    },
    duration(t('reports.first_response'), total.first_response, 'first_response'),
    duration(t('reports.resolution'), total.resolution, 'resolution'),
    {
      name: t('reports.satisfaction'),
      metric: 'rated',
      count: total.csat.ratings,
      value: formatPercent(satisfaction(total), t),
      detail: t('reports.ratings', { n: total.csat.ratings }),
    },
    ...(['first_response', 'next_response'] as const).map(target => {
      const { met = 0, breached = 0 } = sla?.[target] ?? {}
      return (
        met + breached > 0 && {
          name: t(`reports.sla_${target}`),
          metric: `${target}_breached` as const,
          count: breached,
          value: formatPercent(ratio(met, met + breached), t),
          detail: t('reports.breached', { n: breached, all: met + breached }),
        }
      )
    }),
    left != null && {
      name: t('reports.left'),
      metric: 'left',
      count: left,
      value: chats === null ? numbers.format(left) : formatPercent(ratio(left, Math.max(chats, left)), t),
      detail: chats === null ? '' : t('reports.of_chats', { left, n: Math.max(chats, left) }),
    },
    count === 'opened' && {
      name: t('reports.abandoned'),
      metric: 'abandoned',
      count: abandoned,
      value: formatPercent(ratio(abandoned, total.closed), t),
      detail: abandoned
        ? t('reports.abandoned_detail', { n: abandoned, time: formatPercentile(abandonment.p50, abandonment, t) })
        : '',
    },
  ]
  return (
    <dl class="kpi">
      {cards.map(
        card =>
          card && (
            <div key={card.name}>
              <dt>{card.name}</dt>
              <dd>
                <FigureButton
                  figure={{ title: card.name, metric: card.metric, count: card.count, query }}
                  onOpen={onOpen}
                >
                  {card.value}
                </FigureButton>
                <small>{card.detail}</small>
              </dd>
            </div>
          ),
      )}
    </dl>
  )
}
