import { createContext } from 'preact'
import { useContext } from 'preact/hooks'
import { personName, visitorName } from '../../ui/names.ts'
import { sanitizeName } from '../../ui/text.ts'
import { formatWait } from '../format-time.ts'
import { useDesk, useNow, useScreen } from '../use-screen.ts'
import type { Line, LiveList } from './use-live-list.ts'
import { useTeamWords } from './words.ts'

const TICK_MS = 5000

export interface RowActions {
  open(session: string): void
  assign(session: string): void
  resolve(session: string, name: string): void
}

export const RowActionsContext = createContext<RowActions | null>(null)

/** The current time by the server's clock, which waiting times and deadlines are based on. */
export const useServerNow = () => useNow(TICK_MS) + useScreen().desk.api.skewMs

/** The first conversations of a list, with a link to all of them in the inbox. */
export function ConversationRows({ list, empty }: { list: LiveList; empty: string }) {
  const t = useTeamWords()
  const now = useServerNow()
  const { lines, total, query, isStale } = list
  if (!lines) return null
  if (lines.length === 0) return <p class="overview-empty muted">{isStale ? t('empty.load_failed') : empty}</p>
  return (
    <>
      <ul>
        {lines.map(line => (
          <Row key={line.session} line={line} now={now} />
        ))}
      </ul>
      {total > lines.length && (
        <a class="overview-more" href={`#${encodeURIComponent(`filter:${query}`)}`}>
          {t('team_overview.view_all', { n: total })}
        </a>
      )}
    </>
  )
}

function Row({ line, now }: { line: Line; now: number }) {
  const t = useTeamWords()
  const actions = useContext(RowActionsContext)
  const { people, site } = useDesk()
  const { session, waits_since_ms: since, sla } = line
  const name = visitorName(line, session, t)
  const facts = [
    line.state === 'waiting' ? t('team_overview.unassigned') : personName(people, line.agent),
    site?.teams.find(({ team }) => team === line.team)?.name,
    line.state === 'snoozed' && t('state.snoozed'),
    since !== null && t('inbox.waiting_for', { time: formatWait(since, now, t) }),
  ]
  return (
    <li class="overview-row">
      <button type="button" class="overview-open" onClick={() => actions?.open(session)}>
        <span class="overview-name">
          <b class="truncate" dir="auto">
            {name}
          </b>
          {line.left_ms && <span class="tag">{t('team_overview.visitor_left')}</span>}
          {sla && now > sla.due_ms && (
            <span class="tag danger">{t('team_overview.overdue', { time: formatWait(sla.due_ms, now, t) })}</span>
          )}
          {sla && now >= sla.warn_ms && now <= sla.due_ms && (
            <span class="tag warn">{t('team_overview.due', { time: formatWait(now, sla.due_ms, t) })}</span>
          )}
        </span>
        <span class="truncate" dir="auto">
          {sanitizeName(line.text)}
        </span>
        <span class="truncate hint">{facts.filter(Boolean).join(' · ')}</span>
      </button>
      <button
        type="button"
        class="btn small"
        aria-label={t('team_overview.assign_named', { name })}
        onClick={() => actions?.assign(session)}
      >
        {t('team_overview.assign')}
      </button>
      <button
        type="button"
        class="btn small"
        aria-label={t('team_overview.resolve_named', { name })}
        onClick={() => actions?.resolve(session, name)}
      >
        {t('action.resolve')}
      </button>
    </li>
  )
}
