import type { ComponentChildren } from 'preact'
import { useRef, useState } from 'preact/hooks'
import { CAPACITY_MAX } from '../../api/people.ts'
import { bubble, check, clock, down, mail, moon, more, robot, warn } from '../../ui/action-icons.ts'
import { CHANNELS } from '../../ui/channels.ts'
import {
  chart,
  eye,
  filter,
  globe,
  inbox,
  layers,
  note,
  person,
  search,
  shield,
  star,
  users,
} from '../../ui/console-icons.ts'
import { useWords } from '../../ui/console-words.ts'
import { Icon } from '../../ui/icon.tsx'
import { keyLabels } from '../../ui/keys.ts'
import { useStore } from '../../ui/store.ts'
import { type Count, siteCount } from '../desk/counts.ts'
import { hasOwnership, ownLoad, ticketCount } from '../desk/ownership.ts'
import type { ViewId } from '../desk/views.ts'
import { CountBadge } from '../outage/count-badge.tsx'
import { isAdmin, isSupervisor } from '../permissions.ts'
import { readPreference, writePreference } from '../preferences.ts'
import { isPage, type Page } from '../route.ts'
import { useDesk, useScreen } from '../use-screen.ts'
import { StatusMenu } from './status-menu.tsx'
import './sidebar.css'

const MORE_KEY = 'everdesk.more-views'

/** Lists the everyday views, the others under More, and how much of the agent's capacity is in use. */
export function Sidebar() {
  const t = useWords()
  const screen = useScreen()
  const { site, mentions, me, isSeatLoaded, hasSla } = useDesk()
  const { saved, viewCounts, ownCount } = useStore(screen.lists)
  const isViewer = me.role === 'viewer' && isSeatLoaded
  const seat = site?.seats.find(({ agent }) => agent === me.agent)
  const current = useCurrentView()
  const [isExpanded, setExpanded] = useState(() => readPreference(MORE_KEY) === 'true')
  const toggleMore = () => {
    writePreference(MORE_KEY, String(!isExpanded))
    setExpanded(!isExpanded)
  }
  const isListed = (view: string) => isExpanded || view === current
  const item = ([view, icon, count = null]: Entry) => (
    <NavItem key={view} view={view} icon={icon} count={count} isUrgent={view === 'risk'}>
      {t(`inbox.${view}`)}
    </NavItem>
  )
  const occasional: Entry[] = [
    ['risk', warn, siteCount(viewCounts, ({ sla }) => sla?.at_risk)],
    ['snoozed', moon, siteCount(viewCounts, ({ snoozed }) => snoozed, site?.aside)],
    ['pending', bubble, siteCount(viewCounts, ({ waiting_for_customer }) => waiting_for_customer)],
    ['bot', robot, siteCount(viewCounts, ({ bot }) => bot)],
  ]
  const available = occasional.filter(([view]) => view !== 'risk' || hasSla || view === current)
  const others: Entry[] = [
    ...available.filter(entry => !mayHaveRows(entry)),
    ['resolved', check],
    ['ratings', star],
    ['filtered-emails', filter],
    ['visitors', globe, viewCounts.onlineVisitors],
  ]
  const teams = site?.teams.filter(({ team }) => isListed(`team:${team}`)) ?? []
  const countOf = (team: string) =>
    siteCount(viewCounts, ({ teams }) => {
      const found = teams.find(each => each.team === team)
      return found && found.open + found.waiting
    })
  return (
    <nav class="sidebar" aria-label={t('inbox.views')}>
      <StatusMenu />
      <button type="button" class="search-button" onClick={() => screen.open('palette')}>
        <Icon path={search} size={16} />
        <span>{t('inbox.search_short')}</span>
        <kbd>{keyLabels('ctrl k').join(' ')}</kbd>
      </button>
      {!isViewer && (
        <NavItem view="mine" icon={inbox} count={{ value: ownCount, accuracy: 'exact' }}>
          {t('inbox.mine')}
        </NavItem>
      )}
      {!isViewer && (
        <NavItem view="mentions" icon={note} count={{ value: mentions.length, accuracy: 'exact' }} isNew>
          {t('inbox.mentions')}
        </NavItem>
      )}
      <NavItem
        view="waiting"
        icon={clock}
        count={siteCount(viewCounts, ({ waiting }) => waiting, site?.queued)}
        isUrgent
      >
        {t('inbox.waiting')}
      </NavItem>
      {available.filter(mayHaveRows).map(item)}
      {item(['all', layers, siteCount(viewCounts, ({ open, waiting }) => open + waiting)])}
      <button type="button" class="nav-item" aria-expanded={isExpanded} onClick={toggleMore}>
        <Icon path={more} size={16} />
        <span class="truncate">{t('more')}</span>
        {isExpanded && <Icon path={down} size={14} />}
      </button>
      {others.filter(([view]) => isListed(view)).map(item)}
      {teams.length > 0 && <h3>{t('inbox.teams')}</h3>}
      {teams.map(({ team, name }) => (
        <NavItem key={team} view={`team:${team}`} icon={users} count={countOf(team)}>
          {name}
        </NavItem>
      ))}
      <ChannelItems isListed={isListed} />
      <MailboxItems />
      {saved.length > 0 && <h3>{t('inbox.saved')}</h3>}
      {saved.map(({ name }) => (
        <NavItem key={name} view={`saved:${name}`} icon={search} count={viewCounts.saved[name] ?? null}>
          {name}
        </NavItem>
      ))}
      <span class="spacer" />
      {isSupervisor(me.role) && item(['team', eye])}
      {item(['customers', person])}
      {me.role !== 'agent' && (
        <a class="nav-item" href={`../admin/${location.search}#reports`}>
          <Icon path={chart} size={16} />
          <span class="truncate">{t('inbox.reports')}</span>
        </a>
      )}
      {isAdmin(me.role) && (
        <a class="nav-item" href={`../admin/${location.search}`}>
          <Icon path={shield} size={16} />
          <span class="truncate">{t('action.admin')}</span>
        </a>
      )}
      {seat && <CapacityMeter capacity={seat.capacity} />}
    </nav>
  )
}

/** A built-in view or page, whose name is the text `inbox.VIEW`. */
type Entry = [view: Exclude<ViewId, `${string}:${string}`> | Page, icon: string, count?: Count | null]

/** A partial count is only a lower bound. */
const mayHaveRows = ([, , count]: Entry) => Boolean(count?.value) || count?.accuracy === 'partial'

/** The entry to mark. A view stays marked on all of its tabs. */
function useCurrentView(): string {
  const screen = useScreen()
  const { view } = useStore(screen.lists)
  return (
    useStore(screen).page?.name ??
    view.replace(/^(unassigned|closed):/, 'mailbox:').replace(/^resolved:.*/s, 'resolved')
  )
}

function MailboxItems() {
  const t = useWords()
  const { lists } = useScreen()
  const { viewCounts } = useStore(lists)
  const mailboxes = viewCounts.site?.mailboxes ?? []
  return (
    <>
      {mailboxes.length > 0 && <h3>{t('inbox.mailboxes')}</h3>}
      {mailboxes.map(({ mailbox, open, waiting }) => (
        <NavItem
          key={mailbox}
          view={`mailbox:${mailbox}`}
          icon={mail}
          count={siteCount(viewCounts, () => open + waiting)}
        >
          {lists.mailboxTitle(mailbox)}
        </NavItem>
      ))}
    </>
  )
}

/** A list for each channel that has had conversations since the page loaded, unless there is only the website. */
function ChannelItems({ isListed }: { isListed(view: string): boolean }) {
  const t = useWords()
  const { viewCounts } = useStore(useScreen().lists)
  const seen = useRef(new Set<string>()).current
  for (const { channel } of viewCounts.site?.channels ?? []) seen.add(channel)
  if ([...seen].every(channel => channel === 'web')) return null
  // Emails are listed by mailbox.
  const shown = CHANNELS.filter(
    each => seen.has(each) && isListed(`channel:${each}`) && !(each === 'email' && viewCounts.site?.mailboxes.length),
  )
  if (shown.length === 0) return null
  const countOf = (channel: string) =>
    siteCount(viewCounts, ({ channels }) => {
      const found = channels.find(each => each.channel === channel)
      return found && found.open + found.waiting
    })
  return (
    <>
      <h3>{t('inbox.channels')}</h3>
      {shown.map(channel => (
        <NavItem
          key={channel}
          view={`channel:${channel}`}
          icon={channel === 'email' ? mail : bubble}
          count={countOf(channel)}
        >
          {t(`channel.${channel}`)}
        </NavItem>
      ))}
    </>
  )
}

interface NavItemProps {
  view: ViewId | Page
  icon: string
  /** Null if the count is unknown or the item has none. */
  count: Count | null
  /** Highlights the count, because visitors are waiting. */
  isUrgent?: boolean
  isNew?: boolean
  children: ComponentChildren
}

function NavItem({ view, icon, count, isUrgent, isNew, children }: NavItemProps) {
  const screen = useScreen()
  const isOn = useCurrentView() === view
  const open = () => (isPage(view) ? screen.openPage(view) : screen.openView(view))
  const kind = isNew ? 'count' : isUrgent && count?.value ? 'numeric urgent' : 'numeric'
  return (
    <button type="button" class={`nav-item ${isOn ? 'active' : ''}`} aria-current={isOn} onClick={open}>
      <Icon path={icon} size={16} />
      <span class="truncate" dir="auto">
        {children}
      </span>
      {count && <CountBadge count={count} class={kind} />}
    </button>
  )
}

/** Up to this capacity, the meter has one segment for each conversation. */
const SEGMENTS_MAX = 12

function CapacityMeter({ capacity }: { capacity: number }) {
  const t = useWords()
  const { site } = useDesk()
  const lists = useStore(useScreen().lists)
  const open = ownLoad(site, lists)
  // Owned tickets use no capacity, so they are counted apart from the chats.
  const tickets = hasOwnership(site) ? ticketCount(lists) : 0
  const unit = tickets > 0 ? 'chat_' : ''
  return (
    <div class="capacity">
      <span>
        {t(capacity === CAPACITY_MAX ? `seat.${unit}count` : `seat.${unit}capacity`, { n: open, all: capacity })}
        {tickets > 0 && ` · ${t('seat.tickets', { n: tickets })}`}
      </span>
      {capacity <= SEGMENTS_MAX && (
        <span class="capacity-slots" aria-hidden="true">
          {Array.from({ length: capacity }, (_, at) => (
            <i key={at} class={at < open ? 'active' : ''} />
          ))}
        </span>
      )}
    </div>
  )
}
