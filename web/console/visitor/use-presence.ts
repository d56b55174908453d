import { useEffect, useState } from 'preact/hooks'
import type { OnlineView } from '../../api/types.ts'
import { useScreen } from '../use-screen.ts'

const POLL_MS = 10_000

/** Returns the visitor's current visit, null if they are offline, or undefined while that is unknown. */
export function usePresence(session: string): OnlineView | null | undefined {
  const { api } = useScreen().desk
  const [online, setOnline] = useState<OnlineView | null | undefined>(undefined)
  useEffect(() => {
    let isCurrent = true
    const poll = async () => {
      const path = `visitors/online?sessions=${session}`
      const { visitors, partial } = await api.get<{ visitors: OnlineView[]; partial: boolean }>(path)
      // The visitor may be connected to a node that did not respond.
      if (isCurrent) setOnline(visitors.find(each => each.session === session) ?? (partial ? undefined : null))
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
