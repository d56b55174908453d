import { useCallback, useState } from 'preact/hooks'
import { down } from '../../ui/action-icons.ts'
import { Avatar } from '../../ui/avatar.tsx'
import { matchesQuery } from '../../ui/find-text.ts'
import { Icon } from '../../ui/icon.tsx'
import { memo } from '../../ui/memo.ts'
import { type Agent, STATUSES, type Status } from './agents.ts'
import { ConversationRows } from './conversation-rows.tsx'
import { OutOfOfficeButton } from './out-of-office.tsx'
import { useLiveList } from './use-live-list.ts'
import { useTeamWords } from './words.ts'

/** Every agent's status and load. Only one agent can be expanded at a time, which limits polling. */
export function AgentList({ agents, revision }: { agents: readonly Agent[]; revision: number }) {
  const t = useTeamWords()
  const [query, setQuery] = useState('')
  const [expanded, setExpanded] = useState<string | null>(null)
  const toggle = useCallback((agent: string) => setExpanded(before => (before === agent ? null : agent)), [])
  const shown = agents.filter(({ name }) => matchesQuery(name, query))
  return (
    <section class="overview-card" aria-label={t('team_overview.agents')}>
      <div class="overview-header">
        <h2>{t('team_overview.agents')}</h2>
        <input
          class="input"
          type="search"
          aria-label={t('team_overview.search')}
          placeholder={t('team_overview.search')}
          value={query}
          onInput={event => setQuery(event.currentTarget.value)}
        />
      </div>
      <p class="overview-legend hint">
        {STATUSES.map(status => {
          const count = agents.filter(each => each.status === status).length
          return count > 0 && <StatusLabel key={status} status={status} count={count} />
        })}
      </p>
      {shown.length === 0 && <p class="overview-empty muted">{t('team_overview.no_agents')}</p>}
      <ul>
        {shown.map(agent => (
          <li key={agent.agent}>
            <AgentRow {...agent} isExpanded={agent.agent === expanded} onToggle={toggle} />
            {agent.agent === expanded && <AgentConversations {...agent} revision={revision} />}
          </li>
        ))}
      </ul>
    </section>
  )
}

function StatusLabel({ status, count }: { status: Status; count?: number }) {
  const t = useTeamWords()
  return (
    <span class={`overview-status is-${status}`}>
      <span class={`dot ${status}`} />
      {t(status === 'offline' || status === 'unreachable' ? `team_overview.${status}` : `seat.${status}`)} {count}
    </span>
  )
}

const AgentRow = memo((props: Agent & { isExpanded: boolean; onToggle: (agent: string) => void }) => {
  const { agent, name, picture, status, open, tickets, capacity } = props
  const t = useTeamWords()
  return (
    <button type="button" class="overview-agent" aria-expanded={props.isExpanded} onClick={() => props.onToggle(agent)}>
      <Avatar name={name} id={agent} picture={picture} size={24} />
      <span class="truncate" dir="auto">
        {name}
      </span>
      <StatusLabel status={status} />
      <span class={`overview-load ${open >= capacity ? 'is-full' : ''}`}>
        <span style={{ width: `${Math.min(100, (100 * open) / Math.max(1, capacity))}%` }} />
      </span>
      <span class="numeric">
        {t('transfer.capacity', { n: open, all: capacity })}
        {tickets > 0 && <span class="overview-tickets hint">{t('seat.tickets', { n: tickets })}</span>}
      </span>
      <Icon path={down} size={14} />
    </button>
  )
})

function AgentConversations({ agent, name, status, isOutOfOffice, revision }: Agent & { revision: number }) {
  const t = useTeamWords()
  const list = useLiveList({ state: 'open', agent }, revision)
  return (
    <div class="overview-nested">
      {status === 'unreachable' && <p class="banner warn">{t('team_overview.unreachable_hint')}</p>}
      <ConversationRows list={list} empty={t('team_overview.no_open')} />
      <OutOfOfficeButton agent={agent} name={name} isOutOfOffice={isOutOfOffice} />
    </div>
  )
}
