import { useEffect } from 'preact/hooks'
import { lazy } from '../ui/lazy.tsx'
import { useStore } from '../ui/store.ts'
import '../ui/dialogs.css'
import { ConversationList } from './list/list.tsx'
import { useBrowserNotifications } from './notifications/use-browser-notifications.ts'
import { FULL_PAGES, FullPage } from './page.tsx'
import type { Dialog, Screen } from './screen.ts'
import { Sidebar } from './sidebar/sidebar.tsx'
import { Tabs } from './sidebar/tabs.tsx'
import { useHashRoute } from './use-hash-route.ts'
import { useNotifications } from './use-notifications.ts'
import { ScreenContext } from './use-screen.ts'
import { useShortcuts } from './use-shortcuts.ts'
import { useTitle } from './use-title.ts'

// Imported last, so that the pane's styles come after those of the list and the sidebar.

import { ConversationPane, NoConversation } from './conversation/conversation-pane.tsx'

const VisitorPane = lazy(() => import('./visitor/visitor-pane.tsx').then(file => file.VisitorPane))

const DIALOGS: Record<Dialog, ReturnType<typeof lazy<object>>> = {
  palette: lazy(() => import('./dialogs/palette.tsx').then(file => file.CommandPalette)),
  transfer: lazy(() => import('./dialogs/transfer.tsx').then(file => file.Transfer)),
  snooze: lazy(() => import('./dialogs/snooze.tsx').then(file => file.Snooze)),
  labels: lazy(() => import('./dialogs/labels.tsx').then(file => file.Labels)),
  filter: lazy(() => import('./dialogs/filter.tsx').then(file => file.Filter)),
  saveView: lazy(() => import('./dialogs/save-view.tsx').then(file => file.SaveView)),
  account: lazy(() => import('./dialogs/account.tsx').then(file => file.AccountDialog)),
  shortcuts: lazy(() => import('./dialogs/shortcuts.tsx').then(file => file.ShortcutsDialog)),
  outOfOffice: lazy(() => import('./dialogs/out-of-office.tsx').then(file => file.OutOfOffice)),
  changeCustomer: lazy(() => import('./tickets/change-customer.tsx').then(file => file.ChangeCustomer)),
  merge: lazy(() => import('./tickets/merge-dialog.tsx').then(file => file.MergeConversations)),
  awaiting: lazy(() => import('./tickets/confirm-awaiting.tsx').then(file => file.ConfirmAwaiting)),
  signOut: lazy(() => import('./dialogs/sign-out.tsx').then(file => file.ConfirmSignOut)),
  bulkResolve: lazy(() => import('./bulk/dialogs.tsx').then(file => file.BulkResolve)),
  bulkAssign: lazy(() => import('./bulk/dialogs.tsx').then(file => file.BulkAssign)),
  bulkLabel: lazy(() => import('./bulk/dialogs.tsx').then(file => file.BulkLabel)),
  bulkSnooze: lazy(() => import('./bulk/dialogs.tsx').then(file => file.BulkSnooze)),
}

/** Lays out the sidebar, list, conversation and visitor pane, with their overlays and dialogs. */
export function Workspace({ screen }: { screen: Screen }) {
  const { activeSession, target, page, dialog, overlay } = useStore(screen)
  useShortcuts(screen)
  useHashRoute(screen)
  useTitle(screen)
  useNotifications(screen)
  useBrowserNotifications(screen)
  useEffect(() => {
    // Preload these, so that they also open without a network.
    for (const each of [VisitorPane, ...FULL_PAGES, ...Object.values(DIALOGS)]) void each.preload()
  }, [])
  useEffect(() => {
    // A bulk action runs in this page, and stops with it.
    const warn = (event: Event) => screen.bulk?.isBusy && event.preventDefault()
    addEventListener('beforeunload', warn)
    return () => removeEventListener('beforeunload', warn)
  }, [screen])
  const Opened = dialog && DIALOGS[dialog]
  return (
    <ScreenContext.Provider value={screen}>
      <div class={`workspace ${activeSession ? 'has-conversation' : ''} ${overlay ? `shows-${overlay}` : ''}`}>
        <Sidebar />
        {page ? <FullPage {...page} /> : <ConversationList />}
        {activeSession ? (
          <ConversationPane key={activeSession} session={activeSession} target={target} />
        ) : (
          !page && <NoConversation />
        )}
        {activeSession && <VisitorPane key={activeSession} session={activeSession} />}
        {overlay && (
          <button
            type="button"
            class="backdrop"
            tabIndex={-1}
            aria-hidden="true"
            onClick={() => screen.showOverlay(null)}
          />
        )}
        <Tabs />
      </div>
      {Opened && <Opened />}
    </ScreenContext.Provider>
  )
}
