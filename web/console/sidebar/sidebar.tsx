import type { ComponentChildren } from 'preact'
import { useRef } from 'preact/hooks'
import { CAPACITY_MAX } from '../../api/people.ts'
import { bubble, check, clock, mail, moon, robot, warn } from '../../ui/action-icons.ts'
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
import { isPage, type Page } from '../route.ts'
import { useDesk, useScreen } from '../use-screen.ts'
import { StatusMenu } from './status-menu.tsx'
import './sidebar.css'

/** Lists the views and pages with their counts, and shows how much of the agent's capacity is in use. */
export function Sidebar() {
  const t = useWords()
  const screen = useScreen()
  const { site, mentions, me, isSeatLoaded, hasSla } = useDesk()
  const { saved, viewCounts, ownCount } = useStore(screen.lists)
  const isViewer = me.role === 'viewer' && isSeatLoaded
  const seat = site?.seats.find(({ agent }) => agent === me.agent)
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
      <NavItem
        view="waiting"
        icon={clock}
        count={siteCount(viewCounts, ({ waiting }) => waiting, site?.queued)}
        isUrgent
      >
        {t('inbox.waiting')}
      </NavItem>
      {hasSla && (
        <NavItem view="risk" icon={warn} count={siteCount(viewCounts, ({ sla }) => sla?.at_risk)} isUrgent>
          {t('inbox.risk')}
        </NavItem>
      )}
      <NavItem view="bot" icon={robot} count={siteCount(viewCounts, ({ bot }) => bot)}>
        {t('inbox.bot')}
      </NavItem>
      {!isViewer && (
        <NavItem view="mentions" icon={note} count={{ value: mentions.length, accuracy: 'exact' }} isNew>
          {t('inbox.mentions')}
        </NavItem>
      )}
      <NavItem view="snoozed" icon={moon} count={siteCount(viewCounts, ({ snoozed }) => snoozed, site?.aside)}>
        {t('inbox.snoozed')}
      </NavItem>
      <NavItem
        view="pending"
        icon={bubble}
        count={siteCount(viewCounts, ({ waiting_for_customer }) => waiting_for_customer)}
      >
        {t('inbox.pending')}
      </NavItem>
      <NavItem view="all" icon={layers} count={siteCount(viewCounts, ({ open, waiting }) => open + waiting)}>
        {t('inbox.all')}
      </NavItem>
      <NavItem view="resolved" icon={check} count={null}>
        {t('inbox.resolved')}
      </NavItem>
      <NavItem view="ratings" icon={star} count={null}>
        {t('inbox.ratings')}
      </NavItem>
      <NavItem view="filtered-emails" icon={filter} count={null}>
        {t('inbox.filtered-emails')}
      </NavItem>
      <MailboxItems />
      {site && site.teams.length > 0 && <h3>{t('inbox.teams')}</h3>}
      {site?.teams.map(({ team, name }) => (
        <NavItem key={team} view={`team:${team}`} icon={users} count={countOf(team)}>
          {name}
        </NavItem>
      ))}
      <ChannelItems />
      {saved.length > 0 && <h3>{t('inbox.saved')}</h3>}
      {saved.map(({ name }) => (
        <NavItem key={name} view={`saved:${name}`} icon={search} count={viewCounts.saved[name] ?? null}>
          {name}
        </NavItem>
      ))}
      <span class="spacer" />
      {isSupervisor(me.role) && (
        <NavItem view="team" icon={eye} count={null}>
          {t('inbox.team')}
        </NavItem>
      )}
      <NavItem view="customers" icon={person} count={null}>
        {t('inbox.customers')}
      </NavItem>
      <NavItem view="visitors" icon={globe} count={viewCounts.onlineVisitors}>
        {t('inbox.visitors')}
      </NavItem>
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
function ChannelItems() {
  const t = useWords()
  const { viewCounts } = useStore(useScreen().lists)
  const seen = useRef(new Set<string>()).current
  for (const { channel } of viewCounts.site?.channels ?? []) seen.add(channel)
  if ([...seen].every(channel => channel === 'web')) return null
  // Emails are listed by mailbox.
  const shown = CHANNELS.filter(each => seen.has(each) && !(each === 'email' && viewCounts.site?.mailboxes.length))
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
  // A view stays marked on all of its tabs.
  const current = useStore(screen.lists)
    .view.replace(/^(unassigned|closed):/, 'mailbox:')
    .replace(/^resolved:.*/s, 'resolved')
  const isOn = (useStore(screen).page?.name ?? current) === view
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
