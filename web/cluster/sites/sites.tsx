import { useState } from 'preact/hooks'
import type { AdminResponse } from '../../api/schemas.ts'
import type { Planner } from '../actions/plans.ts'
import { ErrorMessage } from '../components/error-message.tsx'
import { TextField } from '../components/fields.tsx'
import { PlanDialog } from '../components/plan-dialog.tsx'
import { AsyncContent, Section } from '../components/section.tsx'
import { useAction, useResource } from '../components/use-resource.ts'
import { useClusterSession, useHasRole } from '../use-cluster.ts'
import { useWords } from '../words.ts'

type Site = AdminResponse<'SiteView'>

/** The number of conversations that one request erased, and the cursor for the next request. */
type EraseResult = AdminResponse<'SiteErased'>

/** Each request erases several hundred conversations. */
const ERASE_TIMEOUT_MS = 60_000
const pathOf = (name: string) => `sites/${encodeURIComponent(name)}`

const openOrClose =
  ({ name, closed }: Site): Planner =>
  (_, t) => ({
    title: t(closed ? 'site.reopen_confirm' : 'site.close_confirm', { name }),
    text: t(closed ? 'site.reopen_hint' : 'site.close_warning'),
    refusal: null,
    confirmLabel: t(closed ? 'site.reopen' : 'site.close'),
    path: `${pathOf(name)}/closed`,
    request: { method: 'PUT', body: { closed: !closed } },
  })

const erase =
  (name: string): Planner =>
  (_, t) => ({
    title: t('site.erase_confirm', { name }),
    text: t('site.erase_warning'),
    refusal: null,
    confirmLabel: t('site.erase'),
    isDanger: true,
    path: pathOf(name),
    request: { method: 'DELETE', timeout_ms: ERASE_TIMEOUT_MS },
  })

/** An action on a site that is waiting for confirmation. */
interface PendingAction {
  site: Site
  isErasing: boolean
}

/** Lists the cluster's sites. An admin can close a site, reopen it, or erase it with all its data. */
export function Sites() {
  const t = useWords()
  const { client } = useClusterSession().poller
  const resource = useResource<AdminResponse<'Sites'>>('sites?limit=1000')
  const isAdmin = useHasRole('admin')
  const { act, problem, isBusy } = useAction()
  const [pending, setPending] = useState<PendingAction | null>(null)
  const [erased, setErased] = useState<{ progress: { name: string; n: number }; isComplete: boolean } | null>(null)
  const [typed, setTyped] = useState('')
  const requestAction = (site: Site, isErasing: boolean) => {
    setTyped('')
    setPending({ site, isErasing })
  }
  const eraseRest = async (name: string, { erased: count, next }: EraseResult) => {
    setErased({ progress: { name, n: count }, isComplete: next === null })
    if (next === null) return
    const path = `${pathOf(name)}?after=${next}`
    const more = await client.request<EraseResult>(path, { method: 'DELETE', timeout_ms: ERASE_TIMEOUT_MS })
    await eraseRest(name, { erased: count + more.erased, next: more.next })
  }
  const finish = async ({ site, isErasing }: PendingAction, response: unknown) => {
    if (isErasing) await eraseRest(site.name, response as EraseResult)
    await resource.load()
  }
  return (
    <Section title={t('site.title')} description={t('site.description')}>
      <ErrorMessage problem={problem} />
      <p class="lead-text" role="status">
        {erased?.isComplete && t('site.erased', erased.progress)}
        {erased && !erased.isComplete && isBusy && t('site.erasing', erased.progress)}
      </p>
      <AsyncContent resource={resource}>
        {({ sites }) => (
          <ul class="card-list">
            {sites.map(site => (
              <li key={site.site} class="card card-row">
                <span>
                  <b dir="auto">{site.name}</b> {site.closed && <span class="tag">{t('site.closed')}</span>}
                </span>
                {isAdmin && (
                  <span class="actions">
                    <button
                      type="button"
                      class="btn"
                      aria-label={t(site.closed ? 'site.reopen_named' : 'site.close_named', { name: site.name })}
                      onClick={() => requestAction(site, false)}
                    >
                      {t(site.closed ? 'site.reopen' : 'site.close')}
                    </button>
                    <button
                      type="button"
                      class="btn danger"
                      aria-label={t('site.erase_named', { name: site.name })}
                      aria-disabled={isBusy}
                      onClick={() => !isBusy && requestAction(site, true)}
                    >
                      {t('site.erase')}
                    </button>
                  </span>
                )}
              </li>
            ))}
          </ul>
        )}
      </AsyncContent>
      {pending && (
        <PlanDialog
          planner={pending.isErasing ? erase(pending.site.name) : openOrClose(pending.site)}
          onClose={() => setPending(null)}
          onDone={response => void act(() => finish(pending, response))}
          isReady={!pending.isErasing || typed.trim() === pending.site.name}
        >
          {pending.isErasing && (
            <TextField label={t('site.type_to_confirm', { name: pending.site.name })} value={typed} onText={setTyped} />
          )}
        </PlanDialog>
      )}
    </Section>
  )
}
