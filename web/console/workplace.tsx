import { useEffect } from 'preact/hooks'
import { lazy } from '../ui/lazy.tsx'
import { useStore } from '../ui/store.ts'
import '../ui/dialogs.css'
import { List } from './list/list.tsx'
import { useBrowserNotices } from './notices/use-browser-notices.ts'
import type { Dialog, Screen } from './screen.ts'
import { Side } from './side/side.tsx'
import { Tabs } from './side/tabs.tsx'
import { NoTalk, TalkPane } from './talk/talk-pane.tsx'
import { useAddress } from './use-address.ts'
import { useKeys } from './use-keys.ts'
import { useNotices } from './use-notices.ts'
import { ScreenContext } from './use-screen.ts'
import { useTitle } from './use-title.ts'
import { VisitorPane } from './visitor/visitor-pane.tsx'

const DIALOGS: Record<Dialog, ReturnType<typeof lazy<object>>> = {
  palette: lazy(() => import('./dialogs/palette.tsx').then(file => file.Palette)),
  transfer: lazy(() => import('./dialogs/transfer.tsx').then(file => file.Transfer)),
  snooze: lazy(() => import('./dialogs/snooze.tsx').then(file => file.Snooze)),
  labels: lazy(() => import('./dialogs/labels.tsx').then(file => file.Labels)),
  filter: lazy(() => import('./dialogs/filter.tsx').then(file => file.Filter)),
  view: lazy(() => import('./dialogs/save-view.tsx').then(file => file.SaveView)),
  you: lazy(() => import('./dialogs/you.tsx').then(file => file.You)),
  keys: lazy(() => import('./dialogs/keys-sheet.tsx').then(file => file.KeysSheet)),
}

/** Where, which, what and who: the four columns, and what covers them. */
export function Workplace({ screen }: { screen: Screen }) {
  const { chosen, dialog, cover } = useStore(screen)
  useKeys(screen)
  useAddress(screen)
  useTitle(screen)
  useNotices(screen)
  useBrowserNotices(screen)
  useEffect(() => {
    // Also without a network a key must open them.
    for (const each of Object.values(DIALOGS)) void each.preload()
  }, [])
  const Opened = dialog && DIALOGS[dialog]
  return (
    <ScreenContext.Provider value={screen}>
      <div class={`workplace ${chosen ? 'has-talk' : ''} ${cover ? `shows-${cover}` : ''}`}>
        <Side />
        <List />
        {chosen ? <TalkPane key={chosen} session={chosen} /> : <NoTalk />}
        {chosen && <VisitorPane key={chosen} session={chosen} />}
        {cover && (
          <button type="button" class="cover" tabIndex={-1} aria-hidden="true" onClick={() => screen.show(null)} />
        )}
        <Tabs />
      </div>
      {Opened && <Opened />}
    </ScreenContext.Provider>
  )
}
