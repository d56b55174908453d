import { useWords } from '../words.ts'
import { formatDuration, formatPercent, type ReportMetrics, ratio, satisfaction } from './report.ts'

interface Props {
  total: ReportMetrics
  /** The metrics of the previous period. */
  earlier: ReportMetrics | undefined
  count: 'opened' | 'closed'
}

/** The key metrics for the whole period. Metrics that are unavailable for the selected filter are omitted. */
export function SummaryCards({ total, earlier, count }: Props) {
  const t = useWords()
  const numbers = new Intl.NumberFormat(t.locale)
  const change = earlier && earlier[count] > 0 ? total[count] / earlier[count] - 1 : null
  const { abandoned, abandonment, left, sla } = total
  const duration = (name: string, { p50, p90 }: ReportMetrics['resolution']) => ({
    name,
    value: formatDuration(p50, t),
    about: p90 === null ? '' : t('rep.within', { time: formatDuration(p90, t) }),
  })
  const cards = [
    {
      name: t(`rep.${count}`),
      value: numbers.format(total[count]),
      about: change === null ? '' : t('rep.change', { share: formatPercent(change, t, { signDisplay: 'exceptZero' }) }),
    },
    duration(t('rep.first'), total.first_response),
    duration(t('rep.resolution'), total.resolution),
    {
      name: t('rep.satisfied'),
      value: formatPercent(satisfaction(total), t),
      about: t('rep.ratings', { n: total.csat.ratings }),
    },
    ...(['first_response', 'next_response'] as const).map(target => {
      const { met = 0, breached = 0 } = sla?.[target] ?? {}
      return (
        met + breached > 0 && {
          name: t(`rep.sla_${target}`),
          value: formatPercent(ratio(met, met + breached), t),
          about: t('rep.breached', { n: breached, all: met + breached }),
        }
      )
    }),
    left != null && {
      name: t('rep.left'),
      value: formatPercent(ratio(left, Math.max(total.opened, left)), t),
      about: t('rep.visitors', { n: left }),
    },
    count === 'opened' && {
      name: t('rep.gave_up'),
      value: formatPercent(ratio(abandoned, total.closed), t),
      about: abandoned ? t('rep.after', { n: abandoned, time: formatDuration(abandonment.p50, t) }) : '',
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
                {card.value}
                <small>{card.about}</small>
              </dd>
            </div>
          ),
      )}
    </dl>
  )
}
