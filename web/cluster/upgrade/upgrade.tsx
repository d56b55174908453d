import { useState } from 'preact/hooks'
import type { Planner } from '../actions/plans.ts'
import { PlanDialog } from '../components/plan-dialog.tsx'
import { AsyncContent, Section } from '../components/section.tsx'
import { useResource } from '../components/use-resource.ts'
import { useCluster, useHasRole } from '../use-cluster.ts'
import { useWords } from '../words.ts'
import { describeSchedule, type UpgradeView } from './schedule.ts'

const finalize =
  (next: number): Planner =>
  (_, t) => ({
    title: t('upgrade.confirm', { version: `${next}` }),
    text: t('upgrade.warning'),
    refusal: null,
    confirmLabel: t('upgrade.submit'),
    isDanger: true,
    path: 'upgrade/finalize',
    request: { method: 'POST' },
  })

/** Shows the format versions that each node supports, and lets an admin finalize an upgrade. */
export function Upgrade() {
  const t = useWords()
  const { view } = useCluster()
  const resource = useResource<UpgradeView>('upgrade', 2000)
  const [isConfirming, setConfirming] = useState(false)
  const isAdmin = useHasRole('admin')
  const schedule = resource.value && describeSchedule(resource.value, t)
  const isDown = (name: string) => view?.nodes.some(node => node.node === name && !node.up)
  return (
    <Section title={t('upgrade.title')} description={t('upgrade.description')}>
      <AsyncContent resource={resource}>
        {({ version, next, nodes }) => (
          <>
            <p class="lead-text">
              {t('upgrade.version', { version: `${version ?? '–'}` })}{' '}
              {next === null ? t('upgrade.nothing_to_finalize') : t('upgrade.ready', { version: `${next}` })}
            </p>
            {schedule && <p>{schedule}</p>}
            {next !== null && isAdmin && (
              <button type="button" class="btn primary align-start" onClick={() => setConfirming(true)}>
                {t('upgrade.submit')}
              </button>
            )}
            {isConfirming && next !== null && (
              <PlanDialog
                planner={finalize(next)}
                onClose={() => setConfirming(false)}
                onDone={() => void resource.load()}
              />
            )}
            <table class="data-table">
              <thead>
                <tr>
                  <th>{t('upgrade.node')}</th>
                  <th>{t('upgrade.supported_versions')}</th>
                </tr>
              </thead>
              <tbody>
                {nodes.map(({ node, min, max }) => (
                  <tr key={node}>
                    <th scope="row">
                      {node} {isDown(node) && <span class="tag warn">{t('node.down')}</span>}
                    </th>
                    <td class="numeric">{max === null ? '–' : min === max ? max : `${min ?? ''}–${max}`}</td>
                  </tr>
                ))}
              </tbody>
            </table>
          </>
        )}
      </AsyncContent>
    </Section>
  )
}
