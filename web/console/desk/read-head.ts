// Finds out how far an agent has read a conversation that they resolve from a list, without opening it.
import type { SiteApi } from '../../api/site-api.ts'
import type { SessionEvent } from '../../protocol/frames.ts'

const RECENT_EVENTS = 30

/**
 * Returns the `read` for a close, and whether the customer has written after `shownAt`, which is a time on the node's
 * clock. A row's own time cannot tell, because it also changes with a label.
 */
export async function readHead(api: SiteApi, session: string, shownAt: number) {
  const { events } = await api.get<{ events: SessionEvent[] }>(`conversations/${session}/events?limit=${RECENT_EVENTS}`)
  const unseen = events.find(({ kind, from, ts }) => kind === 'message' && from?.kind === 'visitor' && ts > shownAt)
  return { read: unseen ? unseen.seq - 1 : events.at(-1)?.seq, hasNewMessage: unseen !== undefined }
}
