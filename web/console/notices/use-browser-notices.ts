import { useEffect } from 'preact/hooks'
import { useWords } from '../../ui/console-words.ts'
import type { Screen } from '../screen.ts'
import { renewNotices } from './browser.ts'
import type { Opened } from './serve.ts'

/** Keeps the notices of this browser going, and opens the conversation whose notice was clicked. */
export function useBrowserNotices(screen: Screen): void {
  const say = useWords()
  useEffect(() => {
    // Viewers have no conversations. Without an answer the next page tries again.
    const stop = screen.desk.subscribe(({ isSeated, me }) => {
      if (!isSeated) return
      stop()
      if (me.role !== 'viewer') renewNotices(screen.desk.api, say).catch(() => {})
    })
    const open = ({ data }: MessageEvent<Partial<Opened> | null>) => {
      if (typeof data?.open === 'string') screen.choose(data.open)
    }
    const workers: ServiceWorkerContainer | undefined = navigator.serviceWorker
    workers?.addEventListener('message', open)
    return () => {
      stop()
      workers?.removeEventListener('message', open)
    }
  }, [screen])
}
