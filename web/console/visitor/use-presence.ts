import { useEffect, useState } from 'preact/hooks'
import type { OnlineView } from '../../api/types.ts'
import { useScreen } from '../use-screen.ts'

const POLL_MS = 10_000

type Presence = OnlineView | null | undefined

interface Poll {
  presence: Presence
  listeners: Set<(presence: Presence) => void>
  refresh(): void
  timer: ReturnType<typeof setInterval>
}

/** One poll for each session, however many components show its presence. */
const polls = new Map<string, Poll>()

function startPoll(session: string, load: () => Promise<Presence>): Poll {
  const update = (presence: Presence) => {
    poll.presence = presence
    for (const listener of poll.listeners) listener(presence)
  }
  const refresh = () => {
    if (!document.hidden) load().then(update, () => {})
  }
  const poll: Poll = { presence: undefined, listeners: new Set(), refresh, timer: setInterval(refresh, POLL_MS) }
  polls.set(session, poll)
  refresh()
  return poll
}

/**
 * Returns the visitor's current visit, null if they are offline, or undefined while that is unknown. If they are known
 * to have disconnected, a visit is checked again at once.
 */
export function usePresence(session: string, hasDisconnected = false): Presence {
  const { api } = useScreen().desk
  const [online, setOnline] = useState<Presence>(undefined)
  useEffect(() => {
    const load = async () => {
      const path = `visitors/online?sessions=${session}`
      const { visitors, partial } = await api.get<{ visitors: OnlineView[]; partial: boolean }>(path)
      // The visitor may be connected to a node that did not respond.
      return visitors.find(each => each.session === session) ?? (partial ? undefined : null)
    }
    const poll = polls.get(session) ?? startPoll(session, load)
    poll.listeners.add(setOnline)
    setOnline(poll.presence)
    return () => {
      poll.listeners.delete(setOnline)
      if (poll.listeners.size > 0) return
      clearInterval(poll.timer)
      polls.delete(session)
    }
  }, [session])
  useEffect(() => {
    const poll = polls.get(session)
    if (hasDisconnected && poll?.presence) poll.refresh()
  }, [session, hasDisconnected])
  return online
}
