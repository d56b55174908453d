// Helpers for encrypted events that work without loading the cryptography.
import type { Encrypted, ServerFrame, SessionEvent } from '../frames.ts'

/** Converts an encrypted event to a message or a note. It never rejects. */
export type Decrypt = (event: SessionEvent, encrypted: Encrypted) => Promise<SessionEvent>

/** A nonce has 12 bytes. */
const NONCE_CHARS = 16

/** A message or note with the event's metadata and no content, because a node could have added any. */
export function withoutContent({ session, seq, ts, from, cid, encrypted }: SessionEvent): SessionEvent {
  return {
    session,
    seq,
    ts,
    from,
    cid,
    encrypted,
    kind: encrypted?.note ? 'note' : 'message',
    mentions: encrypted?.mentions,
  }
}

/** Marks an event as undecryptable. Lists show a padlock, as in the node's previews, unless it was recalled. */
export const unreadable = (event: SessionEvent): SessionEvent => ({
  ...withoutContent(event),
  ...(event.encrypted?.data && { text: '🔒', unreadable: event }),
})

export const decryptAll = (events: readonly SessionEvent[], decrypt: Decrypt) =>
  Promise.all(events.map(event => (event.encrypted ? decrypt(event, event.encrypted) : event)))

/** Undefined if the frame has nothing to decrypt. */
export function decryptFrame(frame: ServerFrame, decrypt: Decrypt): Promise<ServerFrame> | undefined {
  const { id, event, history } = frame
  if (event?.encrypted) return decrypt(event, event.encrypted).then(event => ({ event }))
  if (!history?.events.some(({ encrypted }) => encrypted)) return undefined
  return decryptAll(history.events, decrypt).then(events => ({ id, history: { ...history, events } }))
}

/** Hides events that only a malicious node would send: a replayed encrypted message, or an edit of one. */
export function hideForgeries(events: readonly SessionEvent[]): SessionEvent[] {
  const nonces = new Set<string>()
  const encrypted = new Set<number | undefined>()
  return events.map(event => {
    const { session, seq, ts, kind, of } = event
    const nonce = !event.unreadable && event.encrypted?.data.slice(0, NONCE_CHARS)
    if ((nonce && nonces.has(nonce)) || (kind === 'edited' && encrypted.has(of)))
      return { session, seq, ts, kind: 'hidden' }
    if (nonce) nonces.add(nonce)
    if (event.encrypted) encrypted.add(seq)
    return event
  })
}

/** The seq at which the last conversation ended, not counting one that was reopened. 0 if there is none. */
export function lastClose(events: readonly SessionEvent[]): number {
  const closes: number[] = []
  let isClosed = false
  for (const { kind, seq } of events) {
    if (kind === 'closed') closes.push(seq)
    // A snoozed conversation is reopened without having been closed.
    if (kind === 'reopened' && isClosed) closes.pop()
    if (['closed', 'reopened', 'snoozed'].includes(kind)) isClosed = kind === 'closed'
  }
  return closes.at(-1) ?? 0
}

/** How many conversation keys the open conversation has used. 0 if it is not encrypted. */
export function countOpenKeys(events: readonly SessionEvent[]): number {
  const after = lastClose(events)
  return new Set(events.flatMap(({ seq, encrypted }) => (seq > after && encrypted?.wrapped) || [])).size
}

/** The `encryption` of a message in a timeline. */
export const encryptionOf = ({ encrypted, unreadable }: SessionEvent) =>
  encrypted && ({ encryption: unreadable ? 'unreadable' : 'decrypted' } as const)
