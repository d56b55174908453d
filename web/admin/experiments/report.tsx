import { useState } from 'preact/hooks'
import { AsyncContent } from '../components/section.tsx'
import type { Figure } from '../reports/figure.ts'
import { FigureButton, FigureSheet } from '../reports/figure-sheet.tsx'
import { useResource } from '../site/use-site.ts'
import { experimentPath, type MetricName, type Report, variantQuery } from './experiment.ts'
import { IntervalChart } from './interval-chart.tsx'
import { useExperimentWords } from './words.ts'

const METRICS: readonly MetricName[] = [
  'converted',
  'chatted',
  'resolved_by_bot',
  'handed_off',
  'rating',
  'first_response_ms',
  'resolution_ms',
]

/** The verdict, and a chart for each metric that has data. The node decides which differences are significant. */
export function ExperimentReport({ name, hasGreeting }: { name: string; hasGreeting: boolean }) {
  const t = useExperimentWords()
  const path = `${experimentPath(name)}/report`
  const resource = useResource<Report>(path)
  const [figure, openFigure] = useState<Figure | null>(null)
  const visitorsOf = (variant: Report['variants'][number]): Figure => ({
    title: `${variant.name} · ${t('experiment.visitors', { n: variant.visitors })}`,
    metric: 'enrolled',
    count: variant.visitors,
    query: variantQuery(name, variant.name),
  })
  return (
    <AsyncContent path={path} resource={resource}>
      {({ verdict, partial, variants }) => {
        const measured = METRICS.filter(metric => variants.some(({ metrics }) => metrics[metric]))
        return (
          <>
            <div class="verdict">
              <h3>{t(`experiment.${verdict}`)}</h3>
              <p>{t(`experiment.${verdict}_hint`)}</p>
              <ul>
                {variants.map(variant => (
                  <li key={variant.name}>
                    <b>{variant.name}</b>{' '}
                    <FigureButton figure={visitorsOf(variant)} onOpen={openFigure}>
                      {t('experiment.visitors', { n: variant.visitors })}
                    </FigureButton>
                  </li>
                ))}
              </ul>
            </div>
            {partial && <p class="hint">{t('reports.partial')}</p>}
            {measured.length > 0 && <p class="hint">{t('experiment.legend')}</p>}
            {measured.length > 0 && hasGreeting && <p class="hint">{t('experiment.greeting_hint')}</p>}
            {measured.map(metric => (
              <IntervalChart key={metric} experiment={name} metric={metric} variants={variants} onOpen={openFigure} />
            ))}
            {figure && <FigureSheet figure={figure} onClose={() => openFigure(null)} />}
          </>
        )
      }}
    </AsyncContent>
  )
}
