// Lets the row of a chat show the messages that its visitor wrote before they signed in.
import type { SessionEvent } from '../../protocol/frames.ts'
import { findLast } from '../../ui/list.ts'

/** The event of a sign-in, if no message follows it. */
export function trailingSignIn(events: readonly SessionEvent[]): SessionEvent | undefined {
  const last = findLast(events, ({ kind }) => kind === 'merged' || kind === 'message')
  return last?.kind === 'merged' && last.upto ? last : undefined
}

/** The messages of the conversation that the sign-in continues. They get its seq, so reading it reads them. */
export function continuedMessages(earlier: readonly SessionEvent[], { seq }: SessionEvent): SessionEvent[] {
  const end = findLast(earlier, ({ kind, reason }) => kind === 'closed' && reason !== 'merged')?.seq ?? 0
  return earlier.filter(event => event.kind === 'message' && event.seq > end).map(event => ({ ...event, seq }))
}

export function withEarlier(events: readonly SessionEvent[], earlier: readonly SessionEvent[]) {
  const at = earlier[0] ? events.findIndex(({ seq }) => seq === earlier[0]?.seq) : -1
  return at < 0 ? events : [...events.slice(0, at), ...earlier, ...events.slice(at)]
}
