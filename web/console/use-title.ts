import { useEffect } from 'preact/hooks'
import { useWords } from '../ui/console-words.ts'
import { useStore } from '../ui/store.ts'
import type { Screen } from './screen.ts'

/** The window's title says how much is new: it is all that is seen of a page behind others. */
export function useTitle(screen: Screen): void {
  const say = useWords()
  const { mine, offers } = useStore(screen.desk)
  const news = mine.filter(({ line }) => line && line.unread > 0).length + offers.length
  useEffect(() => {
    document.title = `${news ? `(${news}) ` : ''}${say('con.mine')} · Everdesk`
  }, [news, say])
}
