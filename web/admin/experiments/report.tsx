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

/** The verdict, and a chart for each metric that has data. The node decides which differences are clear. */
export function ExperimentReport({ name, hasGreeting }: { name: string; hasGreeting: boolean }) {
  const say = useExperimentWords()
  const path = `${experimentPath(name)}/report`
  const resource = useResource<Report>(path)
  return (
    <AsyncContent path={path} resource={resource}>
      {({ verdict, partial, variants }) => {
        const measured = METRICS.filter(metric => variants.some(({ metrics }) => metrics[metric]))
        return (
          <>
            <div class="verdict">
              <h3>{say(`experiment.${verdict}`)}</h3>
              <p>{say(`experiment.${verdict}_why`)}</p>
              <ul>
                {variants.map(({ name, visitors }) => (
                  <li key={name}>
                    <b>{name}</b> {say('experiment.visitors', { n: visitors })}
                  </li>
                ))}
              </ul>
            </div>
            {partial && <p class="hint">{say('rep.partial')}</p>}
            {measured.length > 0 && <p class="hint">{say('experiment.legend')}</p>}
            {measured.length > 0 && hasGreeting && <p class="hint">{say('experiment.greeting_why')}</p>}
            {measured.map(metric => (
              <IntervalChart key={metric} metric={metric} variants={variants} />
            ))}
          </>
        )
      }}
    </AsyncContent>
  )
}
