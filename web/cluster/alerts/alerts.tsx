import { useState } from 'preact/hooks'
import type { AdminResponse } from '../../api/schemas.ts'
import type { Planner } from '../actions/plans.ts'
import { ErrorMessage } from '../components/error-message.tsx'
import { PlanDialog } from '../components/plan-dialog.tsx'
import { AsyncContent, Section } from '../components/section.tsx'
import { useAction, useResource } from '../components/use-resource.ts'
import { useClusterSession, useHasRole } from '../use-cluster.ts'
import { useWords } from '../words.ts'
import { TargetForm } from './target-form.tsx'

/** A node waits up to 15 seconds for the target. */
const TEST_TIMEOUT_MS = 20_000

/** The group bots and webhooks that receive the cluster's alerts. */
export function Alerts() {
  const t = useWords()
  const list = useResource<AdminResponse<'AlertTargets'>>('alerts')
  const isAdmin = useHasRole('admin')
  return (
    <Section title={t('alerts.title')} description={t('alerts.description')}>
      {isAdmin && <TargetForm onSaved={list.load} />}
      <AsyncContent resource={list}>
        {({ targets }) =>
          targets.length === 0 ? (
            <p class="description">{t('alerts.empty')}</p>
          ) : (
            <ul class="card-list">
              {targets.map(target => (
                <TargetCard key={target.name} target={target} onRemoved={list.load} />
              ))}
            </ul>
          )
        }
      </AsyncContent>
    </Section>
  )
}

function TargetCard({ target, onRemoved }: { target: AdminResponse<'AlertTarget'>; onRemoved: () => void }) {
  const t = useWords()
  const { client } = useClusterSession().poller
  const { act, problem, isBusy } = useAction()
  const [isDelivered, setDelivered] = useState(false)
  const [isRemoving, setRemoving] = useState(false)
  const canTest = useHasRole('operator') && target.has_url
  const canRemove = useHasRole('admin')
  const path = `alerts/${encodeURIComponent(target.name)}`
  const test = async () => {
    setDelivered(false)
    await client.request(`${path}/test`, { method: 'POST', timeout_ms: TEST_TIMEOUT_MS })
    setDelivered(true)
  }
  const remove: Planner = () => ({
    title: t('alerts.remove_confirm', { name: target.name }),
    text: t('alerts.remove_warning'),
    refusal: null,
    confirmLabel: t('alerts.remove'),
    isDanger: true,
    path,
    request: { method: 'DELETE' },
  })
  return (
    <li class="card card-section">
      <h2>
        {target.name} <span class="tag">{t(`alerts.${target.format}`)}</span>
      </h2>
      <p class="description">{target.has_url ? target.host : t('alerts.no_url')}</p>
      <p role="status">{isDelivered && t('alerts.delivered')}</p>
      <ErrorMessage problem={problem} />
      <p class="form-actions">
        {canTest && (
          <button type="button" class="btn" aria-disabled={isBusy} onClick={() => void act(test)}>
            {t('alerts.test')}
          </button>
        )}
        {canRemove && (
          <button type="button" class="btn danger" onClick={() => setRemoving(true)}>
            {t('alerts.remove')}
          </button>
        )}
      </p>
      {isRemoving && <PlanDialog planner={remove} onClose={() => setRemoving(false)} onDone={onRemoved} />}
    </li>
  )
}
