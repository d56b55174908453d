import { useEffect, useState } from 'preact/hooks'
import type { OnlineView } from '../../api/types.ts'
import { useScreen } from '../use-screen.ts'

const POLL_MS = 10_000
/** How many pages of online visitors are searched for the session. */
const PAGES_MAX = 5

/** Returns the visitor's current visit, null if they are offline, or undefined while that is unknown. */
export function usePresence(session: string): OnlineView | null | undefined {
  const { api } = useScreen().desk
  const [online, setOnline] = useState<OnlineView | null | undefined>(undefined)
  useEffect(() => {
    let isCurrent = true
    const poll = async () => {
      let next: string | null = ''
      let isPartial = false
      for (let page = 0; next !== null && page < PAGES_MAX && isCurrent; page++) {
        const response: { visitors: OnlineView[]; next: string | null; partial: boolean } = await api.get(
          `visitors/online?limit=200${next && `&after=${next}`}`,
        )
        const found = response.visitors.find(each => each.session === session)
        if (found && isCurrent) return setOnline(found)
        isPartial ||= response.partial
        next = response.next
      }
      // The visitor may be connected to a node that did not respond.
      if (isCurrent) setOnline(isPartial ? undefined : null)
    }
    const pollIfVisible = () => {
      if (!document.hidden) poll().catch(() => {})
    }
    pollIfVisible()
    const timer = setInterval(pollIfVisible, POLL_MS)
    return () => {
      isCurrent = false
      clearInterval(timer)
    }
  }, [session])
  return online
}
