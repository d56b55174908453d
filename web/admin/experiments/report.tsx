import { AsyncContent } from '../components/section.tsx'
import { useResource } from '../site/use-site.ts'
import { experimentPath, type MetricName, type Report } from './experiment.ts'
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
                {variants.map(({ name, visitors }) => (
                  <li key={name}>
                    <b>{name}</b> {t('experiment.visitors', { n: visitors })}
                  </li>
                ))}
              </ul>
            </div>
            {partial && <p class="hint">{t('reports.partial')}</p>}
            {measured.length > 0 && <p class="hint">{t('experiment.legend')}</p>}
            {measured.length > 0 && hasGreeting && <p class="hint">{t('experiment.greeting_hint')}</p>}
            {measured.map(metric => (
              <IntervalChart key={metric} metric={metric} variants={variants} />
            ))}
          </>
        )
      }}
    </AsyncContent>
  )
}
