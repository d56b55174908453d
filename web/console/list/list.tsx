import { useEffect } from 'preact/hooks'
import { check, down } from '../../ui/action-icons.ts'
import { isChannel } from '../../ui/channels.ts'
import { filter, menu, search } from '../../ui/console-icons.ts'
import { type ConsoleKey, type ConsoleTranslator, useWords } from '../../ui/console-words.ts'
import { Icon } from '../../ui/icon.tsx'
import { lazy } from '../../ui/lazy.tsx'
import { MenuItem, MenuRoot } from '../../ui/menu.tsx'
import { useStore } from '../../ui/store.ts'
import { ConnectionBanner } from '../connection-banner.tsx'
import type { Lists } from '../desk/lists.ts'
import { ownLoad } from '../desk/ownership.ts'
import { filtersOf, hasOrder, isSearch, mailboxOf, type Order, type ViewId } from '../desk/views.ts'
import { MailboxNotice } from '../mailbox-notice.tsx'
import { ListNotice } from '../outage/list-notice.tsx'
import { isPhone, useDesk, useScreen } from '../use-screen.ts'
import './list.css'
import { Offer } from './offer.tsx'
import { Rows } from './rows.tsx'

const DeviceNotice = lazy(() => import('../encryption/device-notice.tsx').then(file => file.DeviceNotice))

const BulkPanel = lazy(() => import('../bulk/panel.tsx').then(file => file.BulkPanel))

const parts = () => import('./parts.ts')
const FilterBar = lazy(() => parts().then(file => file.FilterBar))
const InstallHint = lazy(() => parts().then(file => file.InstallHint))
const OutOfOfficeBanner = lazy(() => parts().then(file => file.OutOfOfficeBanner))
const PasswordLinkNotice = lazy(() => parts().then(file => file.PasswordLinkNotice))
const SlaWarning = lazy(() => parts().then(file => file.SlaWarning))
const ViewTabs = lazy(() => parts().then(file => file.ViewTabs))

const ORDERS: Record<Order, ConsoleKey> = {
  due: 'inbox.sort_due',
  wait: 'inbox.sort_longest_wait',
  last: 'inbox.sort_newest',
}

/** The list column: its header, notices, the current offer and the conversations of the view. */
export function ConversationList() {
  const t = useWords()
  const screen = useScreen()
  const hasSiteKeys = useStore(screen.desk.encryption).status !== 'none'
  const lists = useStore(screen.lists)
  const { view, order, saved } = lists
  const { activeSession } = useStore(screen)
  const { offers, site, hasMissedOffer, me } = useDesk()
  const seat = site?.seats.find(({ agent }) => agent === me.agent)
  const isFull = site && seat && ownLoad(site, lists) >= seat.capacity
  const title = titleOf(view, t, site?.teams ?? [], screen.lists)
  const filters = filtersOf(view, saved)
  const canOrder = view === 'mine' || (filters !== null && !isSearch(filters) && hasOrder(filters))
  const orders = (Object.keys(ORDERS) as Order[]).filter(each => each !== 'due' || screen.lists.canSortByDue)
  // The node that served the page may be gone when these are needed.
  useEffect(() => void [FilterBar, ViewTabs].map(part => part.preload()), [])
  return (
    <section class="list" role={isPhone() && !activeSession ? 'main' : undefined} aria-label={title}>
      <header class="bar">
        <button
          type="button"
          class="icon-button sidebar-toggle"
          aria-label={t('inbox.show_views')}
          onClick={() => screen.showOverlay('side')}
        >
          <Icon path={menu} />
        </button>
        <h1 class="truncate" dir="auto">
          {title}
        </h1>
        <span class="spacer" />
        {canOrder && (
          <MenuRoot
            class="list-order"
            buttonClass="btn ghost small"
            label={t('inbox.sort', { order: t(ORDERS[order]) })}
            button={
              <>
                <span class="truncate">{t(ORDERS[order])}</span>
                <Icon path={down} size={14} />
              </>
            }
          >
            {() =>
              orders.map(each => (
                <MenuItem key={each} icon={each === order ? check : ''} onPick={() => screen.lists.setOrder(each)}>
                  {t(ORDERS[each])}
                </MenuItem>
              ))
            }
          </MenuRoot>
        )}
        <button
          type="button"
          class="icon-button"
          aria-label={t('filter.title')}
          title={`${t('filter.title')} (F)`}
          onClick={() => screen.open('filter')}
        >
          <Icon path={filter} />
        </button>
        <button
          type="button"
          class="icon-button phone-only"
          aria-label={t('inbox.search')}
          onClick={() => screen.open('palette')}
        >
          <Icon path={search} />
        </button>
      </header>
      <FilterBar />
      {(mailboxOf(view) || view.startsWith('resolved')) && <ViewTabs />}
      <ConnectionBanner />
      {seat?.out_of_office && <OutOfOfficeBanner />}
      <ListNotice />
      <MailboxNotice />
      <PasswordLinkNotice />
      {hasSiteKeys && <DeviceNotice />}
      <InstallHint />
      {hasMissedOffer && (
        <p class="banner warn" role="status">
          <span class="spacer">{t('seat.missed')}</span>
          <button type="button" class="btn small" onClick={() => void screen.desk.setSeat('online')}>
            {t('seat.go_online')}
          </button>
        </p>
      )}
      {offers[0] && <Offer key={offers[0].offer} offer={offers[0]} moreCount={offers.length - 1} />}
      <Rows key={view} title={title} />
      {/* Below the rows, so that they do not move under the pointer. */}
      {isFull && site.queued > 0 && view === 'mine' && <p class="banner">{t('seat.at_capacity')}</p>}
      <SlaWarning />
      <BulkPanel />
    </section>
  )
}

export function titleOf(
  view: ViewId,
  t: ConsoleTranslator,
  teams: readonly { team: string; name: string }[],
  lists: Lists,
): string {
  const [, kind, name = ''] = /^(\w+):(.*)$/s.exec(view) ?? []
  if (kind === 'team') return teams.find(({ team }) => team === name)?.name ?? name
  if (kind === 'filter') return t('inbox.filtered')
  if (kind === 'channel') return isChannel(name) ? t(`channel.${name}`) : name
  if (kind === 'resolved') return t('inbox.resolved')
  if (mailboxOf(view)) return lists.mailboxTitle(name)
  if (kind === 'saved') return name
  return t(`inbox.${view as Exclude<ViewId, `${string}:${string}`>}`)
}
