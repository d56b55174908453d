import { useEffect, useMemo, useState } from 'preact/hooks'
import { readHead } from '../desk/read-head.ts'
import { formatWait } from '../format-time.ts'
import { useDesk, useScreen } from '../use-screen.ts'
import { FormDialog } from '../visitor/form-dialog.tsx'
import { AgentList } from './agent-list.tsx'
import { type Agent, listAgents, totalLoad } from './agents.ts'
import { ConversationRows, type RowActions, RowActionsContext, useServerNow } from './conversation-rows.tsx'
import './team.css'
import { type LiveList, useLiveList } from './use-live-list.ts'
import { useTeamWords } from './words.ts'

/** Kept while the console is open, so that the choice survives opening a conversation. */
let lastTeam = ''

interface Props {
  onOpenConversation(session: string): void
  onAssign(session: string): void
}

/** The live view for supervisors: agents and their load, the queue, and the conversations that are at risk. */
export function TeamPage({ onOpenConversation, onAssign }: Props) {
  const t = useTeamWords()
  const { desk } = useScreen()
  const { site, people } = useDesk()
  const [chosenTeam, setTeam] = useState(lastTeam)
  const [resolving, setResolving] = useState<{ session: string; name: string; at: number } | null>(null)
  const [revision, reload] = useRevision()
  useEffect(() => desk.watchSeats(), [desk])
  const teams = site?.teams ?? []
  const team = teams.some(each => each.team === chosenTeam) ? chosenTeam : ''
  const queue = useLiveList({ state: 'waiting', team }, revision)
  const risk = useLiveList({ sla: 'at_risk', team }, revision)
  const seats = site?.seats
  const agents = useMemo(() => listAgents(seats ?? [], people, team, t.locale), [seats, people, team, t])
  const actions: RowActions = {
    open: onOpenConversation,
    assign: onAssign,
    resolve: (session, name) => setResolving({ session, name, at: Date.now() + desk.api.skewMs }),
  }
  const resolve = async (session: string, shownAt: number) => {
    const { read } = await readHead(desk.api, session, shownAt)
    await desk.api.write('POST', `conversations/${session}/close`, { read })
    reload()
    void desk.refresh()
  }
  return (
    <RowActionsContext.Provider value={actions}>
      <header class="bar">
        <h1>{t('inbox.team')}</h1>
        <span class="spacer" />
        {teams.length > 0 && (
          <select
            class="input overview-filter"
            aria-label={t('team_overview.filter')}
            value={team}
            onChange={event => {
              lastTeam = event.currentTarget.value
              setTeam(lastTeam)
            }}
          >
            <option value="">{t('team_overview.all_teams')}</option>
            {teams.map(each => (
              <option key={each.team} value={each.team}>
                {each.name}
              </option>
            ))}
          </select>
        )}
      </header>
      <div role="status">
        {(queue.isStale || risk.isStale) && <p class="banner warn">{t('team_overview.stale')}</p>}
      </div>
      <div class="overview">
        <Summary agents={agents} queue={queue} risk={risk} />
        <div class="overview-lists">
          <ListCard title={t('team_overview.at_risk')} list={risk} empty={t('team_overview.no_risk')} />
          <ListCard title={t('inbox.waiting')} list={queue} empty={t('empty.waiting')} />
        </div>
        {site && <AgentList agents={agents} revision={revision} />}
      </div>
      {resolving && (
        <FormDialog
          title={t('team_overview.resolve_confirm', { name: resolving.name })}
          action={t('action.resolve')}
          onSubmit={() => resolve(resolving.session, resolving.at)}
          onClose={() => setResolving(null)}
        >
          <p>{t('team_overview.resolve_hint')}</p>
        </FormDialog>
      )}
    </RowActionsContext.Provider>
  )
}

/** A number that increases when the lists are known to be outdated, such as after an assignment. */
function useRevision(): [number, () => void] {
  const { desk } = useScreen()
  const [revision, setRevision] = useState(0)
  const reload = () => setRevision(before => before + 1)
  useEffect(() => {
    let { site } = desk.state
    return desk.subscribe(state => {
      if (site && state.site !== site) reload()
      site = state.site
    })
  }, [desk])
  return [revision, reload]
}

function Summary({ agents, queue, risk }: { agents: readonly Agent[]; queue: LiveList; risk: LiveList }) {
  const t = useTeamWords()
  const now = useServerNow()
  const { open, capacity } = totalLoad(agents)
  const since = queue.lines?.[0]?.waits_since_ms
  const count = ({ lines, total }: LiveList) => (lines ? total.toLocaleString(t.locale) : '–')
  const metrics = [
    [t('team_overview.online'), agents.filter(({ status }) => status === 'online').length],
    [t('team_overview.capacity_used'), t('transfer.capacity', { n: open, all: capacity })],
    [t('state.waiting'), count(queue)],
    [t('team_overview.longest_wait'), since ? formatWait(since, now, t) : '–'],
    [t('team_overview.at_risk'), count(risk)],
  ] as const
  return (
    <dl class="overview-stats">
      {metrics.map(([title, value]) => (
        <div key={title} class="overview-card">
          <dt class="hint">{title}</dt>
          <dd class="numeric">{value}</dd>
        </div>
      ))}
    </dl>
  )
}

function ListCard({ title, list, empty }: { title: string; list: LiveList; empty: string }) {
  return (
    <section class="overview-card" aria-label={title}>
      <div class="overview-header">
        <h2>{title}</h2>
      </div>
      <ConversationRows list={list} empty={empty} />
    </section>
  )
}
