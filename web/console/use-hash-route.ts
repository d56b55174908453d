import { useEffect } from 'preact/hooks'
import { isView, type ViewId } from './desk/views.ts'
import type { Screen } from './screen.ts'

/** `#view/session`: a reload, a link and the button "back" lead to the same place. */
function read(): { view: ViewId; session: string | null } {
  const [view = '', session = ''] = location.hash.slice(1).split('/').map(decode)
  return { view: isView(view) ? view : 'mine', session: session || null }
}

function decode(text: string): string {
  try {
    return decodeURIComponent(text)
  } catch {
    return ''
  }
}

export function useHashRoute(screen: Screen): void {
  useEffect(() => {
    const follow = () => {
      const { view, session } = read()
      if (view !== screen.lists.state.view) screen.openView(view)
      if (session !== screen.state.chosen) screen.select(session)
    }
    const write = () => {
      const { chosen } = screen.state
      const { view } = screen.lists.state
      const address = `#${encodeURIComponent(view)}${chosen ? `/${encodeURIComponent(chosen)}` : ''}`
      const before = read()
      if (before.view === view && before.session === chosen) return
      // On phones a conversation covers the list, and "back" uncovers it.
      const isNewPlace = chosen !== null && before.session === null
      history[isNewPlace ? 'pushState' : 'replaceState'](null, '', address)
    }
    if (location.hash) follow()
    const stops = [screen.subscribe(write), screen.lists.subscribe(write)]
    addEventListener('popstate', follow)
    return () => {
      for (const stop of stops) stop()
      removeEventListener('popstate', follow)
    }
  }, [screen])
}
