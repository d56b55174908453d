import { menu } from '../ui/console-icons.ts'
import { useWords } from '../ui/console-words.ts'
import { Icon } from '../ui/icon.tsx'
import { lazy } from '../ui/lazy.tsx'
import { useStore } from '../ui/store.ts'
import { ConnectionBanner } from './connection-banner.tsx'
import { MailboxNotice } from './mailbox-notice.tsx'
import { isSupervisor } from './permissions.ts'
import type { ScreenState } from './screen.ts'
import { useDesk, useScreen } from './use-screen.ts'

const CustomersPage = lazy(() => import('./customers/customers-page.tsx').then(file => file.CustomersPage))
const FilteredPage = lazy(() => import('./email-cards/filtered-page.tsx').then(file => file.FilteredPage))
const TeamPage = lazy(() => import('./team/team-page.tsx').then(file => file.TeamPage))

export const FULL_PAGES = [CustomersPage, FilteredPage, TeamPage]

/** A full-width page that replaces the list and the conversation. */
export function FullPage({ name, session }: NonNullable<ScreenState['page']>) {
  const t = useWords()
  const screen = useScreen()
  const { actionError } = useStore(screen)
  const { me, isSeatLoaded } = useDesk()
  const open = (conversation: string) => screen.select(conversation)
  const failed = (
    <div class="empty" role="alert">
      <h1>{t('empty.page_failed')}</h1>
      <p>{t('empty.page_failed_hint')}</p>
      <button type="button" class="btn" onClick={() => location.reload()}>
        {t('empty.reload')}
      </button>
    </div>
  )
  return (
    <main class="page" aria-label={t(`inbox.${name}`)}>
      <button
        type="button"
        class="icon-button sidebar-toggle"
        aria-label={t('inbox.show_views')}
        onClick={() => screen.showOverlay('side')}
      >
        <Icon path={menu} />
      </button>
      {name === 'customers' && (
        <CustomersPage
          failed={failed}
          session={session}
          onSelect={next => screen.openPage('customers', next)}
          onOpenConversation={open}
        />
      )}
      {name === 'filtered-emails' && <FilteredPage failed={failed} onOpenConversation={open} />}
      {name === 'team' && isSupervisor(me.role) && (
        <TeamPage failed={failed} onOpenConversation={open} onAssign={conversation => screen.assign(conversation)} />
      )}
      {name === 'team' && isSeatLoaded && !isSupervisor(me.role) && (
        <div class="empty">
          <h1>{t('empty.team')}</h1>
        </div>
      )}
      <MailboxNotice />
      <ConnectionBanner />
      {actionError && (
        <p class="banner warn" role="alert">
          {t('transfer.failed')}
        </p>
      )}
    </main>
  )
}
