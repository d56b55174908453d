import { useEffect } from 'preact/hooks'
import { useWords } from '../ui/console-words.ts'
import { useStore } from '../ui/store.ts'
import { titleOf } from './list/list.tsx'
import type { Screen } from './screen.ts'

/** Shows the current view and the number of unread conversations in the tab's title and on the app's icon. */
export function useTitle(screen: Screen): void {
  const t = useWords()
  const { offers, site } = useStore(screen.desk)
  const { view, ownUnread } = useStore(screen.lists)
  const { page } = useStore(screen)
  const unread = ownUnread + offers.length
  const title = page ? t(`inbox.${page.name}`) : titleOf(view, t, site?.teams ?? [], screen.lists)
  useEffect(() => {
    document.title = `${unread ? `(${unread}) ` : ''}${title} · Everdesk`
  }, [unread, title])
  useEffect(() => {
    navigator.setAppBadge?.(unread).catch(() => {})
  }, [unread])
}
