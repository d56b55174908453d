import type { Figure } from '../reports/figure.ts'
import { FigureButton } from '../reports/figure-sheet.tsx'
import { formatPercent, formatPercentile } from '../reports/report.ts'
import type { AdminTranslator } from '../words.ts'
import { LISTS, type MetricName, type Report, variantQuery } from './experiment.ts'
import { useExperimentWords } from './words.ts'

interface Props {
  experiment: string
  metric: MetricName
  variants: Report['variants']
  onOpen: (figure: Figure) => void
}

/** One metric's confidence intervals on a shared scale. The control's interval is shaded in every row. */
export function IntervalChart({ experiment, metric, variants, onOpen }: Props) {
  const t = useExperimentWords()
  const estimates = variants.flatMap(({ metrics }) => metrics[metric] ?? [])
  const min = Math.min(...estimates.map(({ low }) => low))
  const span = Math.max(...estimates.map(({ high }) => high)) - min
  const x = (value: number) => `${span > 0 ? (100 * (value - min)) / span : 50}%`
  const format = (value: number) => formatMetric(metric, value, t)
  const control = variants[0]?.metrics[metric]
  const figureOf = (variant: string, { value, count }: (typeof estimates)[number]): Figure => ({
    title: `${variant} · ${t(`experiment.${metric}`)}`,
    metric: LISTS[metric].metric,
    count: LISTS[metric].isShare ? Math.round(value * count) : count,
    query: variantQuery(experiment, variant),
  })
  return (
    <section class="intervals" aria-label={t(`experiment.${metric}`)}>
      <h3>{t(`experiment.${metric}`)}</h3>
      <ul>
        {variants.map(({ name, metrics: { [metric]: estimate } }, index) => (
          <li key={name} class={index === 0 ? 'is-control' : ''}>
            <span>{name}</span>
            {estimate ? (
              <>
                <span class="numeric">
                  <b>
                    <FigureButton figure={figureOf(name, estimate)} onOpen={onOpen}>
                      {formatMetric(metric, estimate.value, t, estimate.approximate)}
                    </FigureButton>
                  </b>{' '}
                  {estimate.difference && <span class="tag info">{t(`experiment.${estimate.difference}`)}</span>}
                </span>
                <svg aria-hidden="true">
                  {control && <line class="band" x1={x(control.low)} x2={x(control.high)} y1="50%" y2="50%" />}
                  <line class="range" x1={x(estimate.low)} x2={x(estimate.high)} y1="50%" y2="50%" />
                  <circle cx={x(estimate.value)} cy="50%" r="6" />
                </svg>
                <small class="muted numeric">
                  {t('experiment.interval', { low: format(estimate.low), high: format(estimate.high) })}
                  {' · '}
                  {t('experiment.visitors', { n: estimate.count })}
                </small>
              </>
            ) : (
              <span class="muted">{t('experiment.no_data')}</span>
            )}
          </li>
        ))}
      </ul>
    </section>
  )
}

function formatMetric(metric: MetricName, value: number, t: AdminTranslator, approximate = false): string {
  if (metric === 'rating') return new Intl.NumberFormat(t.locale, { maximumFractionDigits: 2 }).format(value)
  return metric.endsWith('_ms')
    ? formatPercentile(value, { approximate }, t)
    : formatPercent(value, t, { maximumFractionDigits: 1 })
}
