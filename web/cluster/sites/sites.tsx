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

/** What one request erased, and where the next one goes on. */
type EraseResult = AdminResponse<'SiteErased'>

/** A request erases some hundred conversations. */
const ERASE_WITHIN_MS = 60_000
const pathOf = (name: string) => `sites/${encodeURIComponent(name)}`

const openOrClose =
  ({ name, closed }: Site): Planner =>
  (_, say) => ({
    title: say(closed ? 'site.ask_open' : 'site.ask_close', { name }),
    text: say(closed ? 'site.open_why' : 'site.close_why'),
    refusal: null,
    go: say(closed ? 'site.open' : 'site.close'),
    path: `${pathOf(name)}/closed`,
    asked: { method: 'PUT', body: { closed: !closed } },
  })

const erase =
  (name: string): Planner =>
  (_, say) => ({
    title: say('site.ask_erase', { name }),
    text: say('site.erase_why'),
    refusal: null,
    go: say('site.erase'),
    isDanger: true,
    path: pathOf(name),
    asked: { method: 'DELETE', within_ms: ERASE_WITHIN_MS },
  })

/** What an admin is about to do to a site. */
interface PendingAction {
  site: Site
  isErased: boolean
}

/** The sites of the cluster: closed, opened again, or erased with all that they hold. */
export function Sites() {
  const say = useWords()
  const { operators } = useClusterSession().watch
  const answer = useResource<AdminResponse<'Sites'>>('sites?limit=1000')
  const isAdmin = useHasRole('admin')
  const { act, problem, isBusy } = useAction()
  const [asked, setAsked] = useState<PendingAction | null>(null)
  const [erased, setErased] = useState<{ of: { name: string; n: number }; isWhole: boolean } | null>(null)
  const [typed, setTyped] = useState('')
  const ask = (site: Site, isErased: boolean) => {
    setTyped('')
    setAsked({ site, isErased })
  }
  const eraseRest = async (name: string, { erased: count, next }: EraseResult) => {
    setErased({ of: { name, n: count }, isWhole: next === null })
    if (next === null) return
    const path = `${pathOf(name)}?after=${next}`
    const more = await operators.request<EraseResult>(path, { method: 'DELETE', within_ms: ERASE_WITHIN_MS })
    await eraseRest(name, { erased: count + more.erased, next: more.next })
  }
  const finish = async ({ site, isErased }: PendingAction, told: unknown) => {
    if (isErased) await eraseRest(site.name, told as EraseResult)
    await answer.load()
  }
  return (
    <Section title={say('site.title')} about={say('site.about')}>
      <ErrorMessage problem={problem} />
      <p class="lead-line" role="status">
        {erased?.isWhole && say('site.erased', erased.of)}
        {erased && !erased.isWhole && isBusy && say('site.erasing', erased.of)}
      </p>
      <AsyncContent from={answer}>
        {({ sites }) => (
          <ul class="reports">
            {sites.map(site => (
              <li key={site.site} class="card token">
                <span>
                  <b dir="auto">{site.name}</b> {site.closed && <span class="tag">{say('site.closed')}</span>}
                </span>
                {isAdmin && (
                  <span class="acts">
                    <button
                      type="button"
                      class="btn"
                      aria-label={say(site.closed ? 'site.open_one' : 'site.close_one', { name: site.name })}
                      onClick={() => ask(site, false)}
                    >
                      {say(site.closed ? 'site.open' : 'site.close')}
                    </button>
                    <button
                      type="button"
                      class="btn danger"
                      aria-label={say('site.erase_one', { name: site.name })}
                      aria-disabled={isBusy}
                      onClick={() => !isBusy && ask(site, true)}
                    >
                      {say('site.erase')}
                    </button>
                  </span>
                )}
              </li>
            ))}
          </ul>
        )}
      </AsyncContent>
      {asked && (
        <PlanDialog
          planner={asked.isErased ? erase(asked.site.name) : openOrClose(asked.site)}
          onClose={() => setAsked(null)}
          onDone={told => void act(() => finish(asked, told))}
          isReady={!asked.isErased || typed.trim() === asked.site.name}
        >
          {asked.isErased && (
            <TextField label={say('site.type', { name: asked.site.name })} value={typed} onText={setTyped} />
          )}
        </PlanDialog>
      )}
    </Section>
  )
}
