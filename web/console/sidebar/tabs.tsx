import { clock, more } from '../../ui/action-icons.ts'
import { globe, inbox } from '../../ui/console-icons.ts'
import { useWords } from '../../ui/console-words.ts'
import { Icon } from '../../ui/icon.tsx'
import { useStore } from '../../ui/store.ts'
import { type Count, siteCount } from '../desk/counts.ts'
import type { ViewId } from '../desk/views.ts'
import { CountBadge } from '../outage/count-badge.tsx'
import { useDesk, useScreen } from '../use-screen.ts'

const TABS = [
  ['mine', 'inbox.mine', inbox],
  ['waiting', 'inbox.waiting', clock],
  ['visitors', 'inbox.visitors', globe],
] as const satisfies readonly (readonly [ViewId, string, string])[]

/** The tab bar at the bottom of a phone's screen. */
export function Tabs() {
  const t = useWords()
  const screen = useScreen()
  const { view: listView, viewCounts, ownUnread } = useStore(screen.lists)
  const view = useStore(screen).page ? null : listView
  const { site } = useDesk()
  const counts: Partial<Record<ViewId, Count | null>> = {
    mine: { value: ownUnread, accuracy: 'exact' },
    waiting: siteCount(viewCounts, ({ waiting }) => waiting, site?.queued),
  }
  return (
    <nav class="tabs" aria-label={t('inbox.list')}>
      {TABS.map(([tabView, name, icon]) => (
        <button
          type="button"
          key={tabView}
          class={view === tabView ? 'active' : ''}
          aria-current={view === tabView}
          onClick={() => screen.openView(tabView)}
        >
          <Icon path={icon} />
          <span class="truncate">{t(name)}</span>
          {counts[tabView] && <CountBadge count={counts[tabView]} class="count" />}
        </button>
      ))}
      <button type="button" onClick={() => screen.showOverlay('side')}>
        <Icon path={more} />
        <span class="truncate">{t('more')}</span>
      </button>
    </nav>
  )
}
