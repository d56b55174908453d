import { useWords } from '../words.ts'
import type { Figure, Subset } from './figure.ts'
import { FigureButton } from './figure-sheet.tsx'
import { formatDuration, formatPercent, type Query, type ReportMetrics, ratio, satisfaction } from './report.ts'

interface Props {
  total: ReportMetrics
  /** The metrics of the previous period. */
  previousTotal: ReportMetrics | undefined
  count: 'opened' | 'closed'
  query: Query
  onOpen: (figure: Figure) => void
}

interface Card {
  name: string
  value: string
  detail: string
  subset?: Subset
}

/** The key metrics for the whole period. Metrics that are unavailable for the selected filter are omitted. */
export function SummaryCards({ total, previousTotal, count, query, onOpen }: Props) {
  const t = useWords()
  const numbers = new Intl.NumberFormat(t.locale)
  const change = previousTotal && previousTotal[count] > 0 ? total[count] / previousTotal[count] - 1 : null
  const { abandoned, abandonment, left, sla } = total
  const duration = (name: string, { p50, p90 }: ReportMetrics['resolution'], subset: Subset) => ({
    name,
    subset,
    value: formatDuration(p50, t),
    detail: p90 === null ? '' : t('reports.p90_within', { time: formatDuration(p90, t) }),
  })
  const cards: (Card | false)[] = [
    {
      name: t(`reports.${count}`),
      subset: count === 'closed' ? 'resolved' : 'all',
      value: numbers.format(total[count]),
      detail:
        change === null ? '' : t('reports.change', { share: formatPercent(change, t, { signDisplay: 'exceptZero' }) }),
    },
    duration(t('reports.first_response'), total.first_response, 'all'),
    duration(t('reports.resolution'), total.resolution, 'resolved'),
    {
      name: t('reports.satisfaction'),
      subset: 'rated',
      value: formatPercent(satisfaction(total), t),
      detail: t('reports.ratings', { n: total.csat.ratings }),
    },
    ...(['first_response', 'next_response'] as const).map(target => {
      const { met = 0, breached = 0 } = sla?.[target] ?? {}
      return (
        met + breached > 0 && {
          name: t(`reports.sla_${target}`),
          subset: 'overdue' as const,
          value: formatPercent(ratio(met, met + breached), t),
          detail: t('reports.breached', { n: breached, all: met + breached }),
        }
      )
    }),
    left != null && {
      name: t('reports.left'),
      value: formatPercent(ratio(left, Math.max(total.opened, left)), t),
      detail: t('reports.visitors', { n: left }),
    },
    count === 'opened' && {
      name: t('reports.abandoned'),
      subset: 'abandoned',
      value: formatPercent(ratio(abandoned, total.closed), t),
      detail: abandoned
        ? t('reports.abandoned_detail', { n: abandoned, time: formatDuration(abandonment.p50, t) })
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
                {card.subset && card.value !== '–' ? (
                  <FigureButton figure={{ title: card.name, subset: card.subset, query }} onOpen={onOpen}>
                    {card.value}
                  </FigureButton>
                ) : (
                  card.value
                )}
                <small>{card.detail}</small>
              </dd>
            </div>
          ),
      )}
    </dl>
  )
}
