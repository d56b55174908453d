import { useEffect, useState } from 'preact/hooks'
import type { OnlineView } from '../../api/types.ts'
import { useScreen } from '../use-screen.ts'

const LOOK_EVERY_MS = 10_000
/** There is no request for one visitor: so many are looked through. */
const PAGES_MAX = 5

/** The visitor's visit, if they have a page open; null if not, undefined while that is not known. */
export function usePresence(session: string): OnlineView | null | undefined {
  const { api } = useScreen().desk
  const [online, setOnline] = useState<OnlineView | null | undefined>(undefined)
  useEffect(() => {
    let isHere = true
    const look = async () => {
      let next: string | null = ''
      let isPartial = false
      for (let page = 0; next !== null && page < PAGES_MAX && isHere; page++) {
        const told: { visitors: OnlineView[]; next: string | null; partial: boolean } = await api.get(
          `visitors/online?limit=200${next && `&after=${next}`}`,
        )
        const found = told.visitors.find(each => each.session === session)
        if (found && isHere) return setOnline(found)
        isPartial ||= told.partial
        next = told.next
      }
      // The visitor may be connected to a node that did not respond.
      if (isHere) setOnline(isPartial ? undefined : null)
    }
    const lookIfSeen = () => {
      if (!document.hidden) look().catch(() => {})
    }
    lookIfSeen()
    const timer = setInterval(lookIfSeen, LOOK_EVERY_MS)
    return () => {
      isHere = false
      clearInterval(timer)
    }
  }, [session])
  return online
}
