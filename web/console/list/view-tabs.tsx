import { useStore } from '../../ui/store.ts'
import { type Count, siteCount } from '../desk/counts.ts'
import { mailboxOf, RESOLVED_DAYS, type ViewId } from '../desk/views.ts'
import { CountBadge } from '../outage/count-badge.tsx'
import { useDesk, useScreen } from '../use-screen.ts'
import './view-tabs.css'
import { useListWords } from './words.ts'

interface Tab {
  view: ViewId
  text: string
  count?: Count | null
}

/** Switches between the lists of a mailbox, or between everyone's resolved conversations and the agent's own. */
export function ViewTabs() {
  const t = useListWords()
  const screen = useScreen()
  const { view, viewCounts } = useStore(screen.lists)
  const { me } = useDesk()
  const mailbox = mailboxOf(view)
  const { open = 0, waiting = 0 } = viewCounts.site?.mailboxes.find(each => each.mailbox === mailbox) ?? {}
  const tabs: Tab[] = mailbox
    ? [
        { view: `mailbox:${mailbox}`, text: t('list_tabs.open'), count: siteCount(viewCounts, () => open + waiting) },
        { view: `unassigned:${mailbox}`, text: t('inbox.unassigned'), count: siteCount(viewCounts, () => waiting) },
        { view: `closed:${mailbox}`, text: t('inbox.resolved') },
      ]
    : [
        { view: 'resolved', text: t('list_tabs.everyone') },
        { view: `resolved:${me.agent}`, text: t('list_tabs.you') },
      ]
  if (!mailbox && me.role === 'viewer') return null
  return (
    <nav class="view-tabs" aria-label={t('list_tabs.label')}>
      {tabs.map(tab => (
        <button type="button" key={tab.view} aria-current={tab.view === view} onClick={() => screen.openView(tab.view)}>
          {tab.text}
          {tab.count && <CountBadge count={tab.count} class="numeric" />}
        </button>
      ))}
      {/^(closed|resolved):/.test(view) && <small>{t('list_tabs.period', { n: RESOLVED_DAYS })}</small>}
    </nav>
  )
}
