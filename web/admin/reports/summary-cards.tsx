import { useWords } from '../words.ts'
import { formatDuration, formatPercent, type ReportMetrics, ratio, satisfaction } from './report.ts'

interface Props {
  total: ReportMetrics
  /** The metrics of the previous period. */
  earlier: ReportMetrics | undefined
  count: 'opened' | 'closed'
}

/** The key metrics of the whole period. Those that the server does not have for the chosen filter are left out. */
export function SummaryCards({ total, earlier, count }: Props) {
  const say = useWords()
  const numbers = new Intl.NumberFormat(say.locale)
  const change = earlier && earlier[count] > 0 ? total[count] / earlier[count] - 1 : null
  const { abandoned, abandonment, left, sla } = total
  const duration = (name: string, { p50, p90 }: ReportMetrics['resolution']) => ({
    name,
    value: formatDuration(p50, say),
    about: p90 === null ? '' : say('rep.within', { time: formatDuration(p90, say) }),
  })
  const cards = [
    {
      name: say(`rep.${count}`),
      value: numbers.format(total[count]),
      about:
        change === null ? '' : say('rep.change', { share: formatPercent(change, say, { signDisplay: 'exceptZero' }) }),
    },
    duration(say('rep.first'), total.first_response),
    duration(say('rep.resolution'), total.resolution),
    {
      name: say('rep.satisfied'),
      value: formatPercent(satisfaction(total), say),
      about: say('rep.ratings', { n: total.csat.ratings }),
    },
    ...(['first_response', 'next_response'] as const).map(target => {
      const { met = 0, breached = 0 } = sla?.[target] ?? {}
      return (
        met + breached > 0 && {
          name: say(`rep.sla_${target}`),
          value: formatPercent(ratio(met, met + breached), say),
          about: say('rep.breached', { n: breached, all: met + breached }),
        }
      )
    }),
    left != null && {
      name: say('rep.left'),
      value: formatPercent(ratio(left, Math.max(total.opened, left)), say),
      about: say('rep.visitors', { n: left }),
    },
    count === 'opened' && {
      name: say('rep.gave_up'),
      value: formatPercent(ratio(abandoned, total.closed), say),
      about: abandoned ? say('rep.after', { n: abandoned, time: formatDuration(abandonment.p50, say) }) : '',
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
