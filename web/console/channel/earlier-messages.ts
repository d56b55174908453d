// Lets the row of a chat show the messages that its visitor wrote before they signed in.
import type { SiteApi } from '../../api/site-api.ts'
import type { SessionEvent } from '../../protocol/frames.ts'
import { findLast } from '../../ui/list.ts'

/** The messages of the conversation that the sign-in continues. They get its seq, so reading it reads them. */
export async function loadContinuedMessages(api: SiteApi, { earlier, seq }: SessionEvent): Promise<SessionEvent[]> {
  const { events } = await api.get<{ events: SessionEvent[] }>(`conversations/${earlier}/events?limit=100`)
  const end = findLast(events, ({ kind, reason }) => kind === 'closed' && reason !== 'merged')?.seq ?? 0
  return events.filter(event => event.kind === 'message' && event.seq > end).map(event => ({ ...event, seq }))
}
