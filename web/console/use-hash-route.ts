import { useLayoutEffect } from 'preact/hooks'
import { formatRoute, parseRoute } from './route.ts'
import type { Screen } from './screen.ts'
import { isPhone } from './use-screen.ts'

/** Keeps the URL and the screen in sync, so that reloads, links, Back and Forward work. */
export function useHashRoute(screen: Screen): void {
  useLayoutEffect(() => {
    const follow = () => screen.navigate(parseRoute(location.hash))
    const write = () => {
      const [before, next] = [parseRoute(location.hash), screen.route]
      if (formatRoute(before) === formatRoute(next)) return
      const isRedirect = before.destination === 'mine' && screen.desk.state.me.role === 'viewer'
      // On a phone, the browser's Back button must not reopen a conversation that the agent has just closed.
      const isClosing = isPhone() && before.destination === next.destination && !next.session
      history[isRedirect || isClosing ? 'replaceState' : 'pushState'](null, '', formatRoute(next))
    }
    // One action can change both the view and the conversation, and must add only one history entry.
    const writeSoon = () => queueMicrotask(write)
    // This comes first, so that the list is requested only in the restored order.
    screen.place.restore(location.hash)
    if (location.hash) follow()
    // After a reload, the agent continues to write. Without the focus, their letters would run shortcuts.
    const [navigation] = performance.getEntriesByType('navigation') as PerformanceNavigationTiming[]
    if (navigation?.type === 'reload' && screen.state.activeSession && !isPhone()) screen.wantsFocus = true
    const stops = [screen.subscribe(writeSoon), screen.lists.subscribe(writeSoon)]
    addEventListener('popstate', follow)
    // Unlike `pagehide`, this event also precedes the discarding of a background tab.
    const savePlace = () => screen.place.save(location.hash)
    document.addEventListener('visibilitychange', savePlace)
    return () => {
      for (const stop of stops) stop()
      removeEventListener('popstate', follow)
      document.removeEventListener('visibilitychange', savePlace)
    }
  }, [screen])
}
