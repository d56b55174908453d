import type { SessionEvent } from './frames.ts'

/** Applies an ack's `text`, which is set if a filter changed what was sent. */
export function withStoredText(event: SessionEvent, text: string | undefined): SessionEvent {
  if (text === undefined || event.encrypted) return event
  return event.kind === 'rated' ? { ...event, comment: text } : { ...event, text }
}
