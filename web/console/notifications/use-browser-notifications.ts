import { useEffect } from 'preact/hooks'
import { useWords } from '../../ui/console-words.ts'
import type { Screen } from '../screen.ts'
import { renewSubscription } from './browser.ts'
import type { ClickMessage } from './handlers.ts'

/** Renews this browser's push subscription, and opens the conversation whose notification was clicked. */
export function useBrowserNotifications(screen: Screen): void {
  const t = useWords()
  useEffect(() => {
    // Viewers have no conversations. If the renewal fails, the next page load retries it.
    const stop = screen.desk.subscribe(({ isSeatLoaded, me }) => {
      if (!isSeatLoaded) return
      stop()
      if (me.role !== 'viewer') renewSubscription(screen.desk.api, t).catch(() => {})
    })
    const open = ({ data }: MessageEvent<Partial<ClickMessage> | null>) => {
      if (typeof data?.open === 'string') screen.select(data.open)
    }
    const workers: ServiceWorkerContainer | undefined = navigator.serviceWorker
    workers?.addEventListener('message', open)
    return () => {
      stop()
      workers?.removeEventListener('message', open)
    }
  }, [screen])
}
