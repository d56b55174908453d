import { useState } from 'preact/hooks'
import type { SiteSchema } from '../../api/schemas.ts'
import { plus } from '../../ui/console-icons.ts'
import { Icon } from '../../ui/icon.tsx'
import { ErrorMessage, SaveIndicator } from '../components/feedback.tsx'
import { SelectField, TextField } from '../components/form.tsx'
import { SaveForm } from '../components/save-form.tsx'
import { AsyncContent, PageActions } from '../components/section.tsx'
import { Sentence } from '../components/sentence.tsx'
import { replaceAt } from '../list.ts'
import type { Desk } from '../people/people-data.ts'
import { useDraft } from '../site/use-draft.ts'
import { useAction, useResource, useSite } from '../site/use-site.ts'
import { type AdminTranslator, useWords } from '../words.ts'
import { DryRunSection } from './dry-run.tsx'
import { FallbackWarning } from './fallback-warning.tsx'
import { RouteSheet } from './route-sheet.tsx'
import { RouteList } from './routes.tsx'
import './routing.css'
import type { Route, Rules } from './rules.ts'

const PATH = 'rules'
const MINUTE = 60
const HOUR = 3600
const DAY = 86_400
const TICKETS_MAX = 10_000

type TicketLimits = SiteSchema<'TicketLimits'>

/** The routing rules. Changes are saved immediately, except for the ticket limits. */
export function Routing() {
  const resource = useResource<Rules>(PATH)
  const desk = useResource<Desk>('desk')
  return (
    <AsyncContent path={PATH} resource={resource}>
      {rules => (
        <AsyncContent path="desk" resource={desk}>
          {({ teams }) => <Editor rules={rules} teams={teams} etag={resource.etag} />}
        </AsyncContent>
      )}
    </AsyncContent>
  )
}

function Editor({ rules, teams, etag }: { rules: Rules; teams: Desk['teams']; etag: string | null }) {
  const t = useWords()
  const site = useSite()
  const [opened, open] = useState<{ route: Route; index: number } | null>(null)
  const { act, problem, state, clear } = useAction()
  const write = (part: Partial<Rules>) => site.write('PUT', PATH, part, { etag, changes: ['rules', 'desk'] })
  const change = (part: Partial<Rules>) => void act(() => write(part))
  const loadLatest = () => {
    clear()
    void site.load(PATH)
  }
  return (
    <>
      <PageActions>
        <SaveIndicator state={state} />
        <button
          type="button"
          class="btn primary small"
          onClick={() => open({ route: { when: [{ fact: 'page', contains: '' }] }, index: rules.routes.length })}
        >
          <Icon path={plus} size={14} />
          {t('routing.new_rule')}
        </button>
      </PageActions>
      <p class="description">{t('routing.description')}</p>
      <ErrorMessage problem={problem} onLoadLatest={loadLatest} />
      <RouteList
        routes={rules.routes}
        teams={teams}
        onOpen={index => {
          const route = rules.routes[index]
          if (route) open({ route, index })
        }}
        onChange={routes => change({ routes })}
      />
      <FallbackWarning />
      <DryRunSection routes={rules.routes} teams={teams} />
      <div class="switch-row">
        <span>
          <Sentence
            textKey="routing.sticky"
            values={{
              time: (
                <SelectField
                  isLabelHidden
                  label={t('routing.sticky_time')}
                  value={String(rules.sticky_s)}
                  options={durationOptions([0, 60 * MINUTE, DAY, 7 * DAY, 30 * DAY], rules.sticky_s, t, 'routing.off')}
                  onPick={seconds => change({ sticky_s: Number(seconds) })}
                />
              ),
            }}
          />
        </span>
      </div>
      <div class="switch-row">
        <span>
          <Sentence
            textKey={rules.ticket_limits ? 'routing.requeue_chats' : 'routing.requeue'}
            values={{
              time: (
                <SelectField
                  isLabelHidden
                  label={t('routing.requeue_time')}
                  value={String(rules.requeue_s)}
                  options={durationOptions(
                    [0, MINUTE, 3 * MINUTE, 10 * MINUTE, 60 * MINUTE],
                    rules.requeue_s,
                    t,
                    'routing.off',
                  )}
                  onPick={seconds => change({ requeue_s: Number(seconds) })}
                />
              ),
            }}
          />
        </span>
      </div>
      {rules.ticket_limits && (
        <TicketLimitsForm limits={rules.ticket_limits} save={ticket_limits => write({ ticket_limits })} />
      )}
      {opened && (
        <RouteSheet
          route={opened.route}
          isNew={opened.index === rules.routes.length}
          teams={teams}
          onClose={() => open(null)}
          save={route => write({ routes: replaceAt(rules.routes, opened.index, route) })}
        />
      )}
    </>
  )
}

function TicketLimitsForm({ limits, save }: { limits: TicketLimits; save(limits: TicketLimits): Promise<unknown> }) {
  const t = useWords()
  const draft = useDraft({ ...limits, capacity: String(limits.capacity) }, value =>
    save({ ...value, capacity: Number(value.capacity) }),
  )
  const timeout = (name: Exclude<keyof TicketLimits, 'capacity'>, presets_s: readonly number[], unit_s = 1) => (
    <SelectField
      label={t(`routing.${name}`)}
      value={String(draft.value[name] * unit_s)}
      options={durationOptions([0, ...presets_s], limits[name] * unit_s, t, 'routing.off')}
      onPick={seconds => draft.change({ [name]: Number(seconds) / unit_s })}
    />
  )
  return (
    <SaveForm draft={draft}>
      <TextField
        label={t('routing.ticket_capacity')}
        hint={t('routing.ticket_capacity_hint')}
        type="number"
        required
        min={1}
        max={TICKETS_MAX}
        value={draft.value.capacity}
        onText={capacity => draft.change({ capacity })}
      />
      {timeout('email_requeue_s', [HOUR, 2 * HOUR, 4 * HOUR, 8 * HOUR, 16 * HOUR])}
      {timeout('messaging_requeue_s', [10 * MINUTE, 30 * MINUTE, HOUR, 4 * HOUR])}
      <p class="hint">{t('routing.ticket_requeue_hint')}</p>
      {timeout('absence_days', [DAY, 2 * DAY, 4 * DAY, 7 * DAY, 14 * DAY], DAY)}
    </SaveForm>
  )
}

/** The options of a duration menu: the presets and the current value. */
function durationOptions(presets: readonly number[], current: number, t: AdminTranslator, none: 'routing.off') {
  const all = [...new Set([...presets, current])].sort((a, b) => a - b)
  return all.map(seconds => [String(seconds), seconds ? formatSpan(seconds, t) : t(none)] as const)
}

/** Formats a duration in its largest whole unit, such as `1 day` or `3 minutes`. */
export function formatSpan(seconds: number, t: AdminTranslator): string {
  const [unit, size] =
    seconds % DAY === 0
      ? (['day', DAY] as const)
      : seconds % 3600 === 0
        ? (['hour', 3600] as const)
        : seconds % MINUTE === 0
          ? (['minute', MINUTE] as const)
          : (['second', 1] as const)
  return new Intl.NumberFormat(t.locale, { style: 'unit', unit, unitDisplay: 'long' }).format(seconds / size)
}
