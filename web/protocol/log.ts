// The events of one session that this page has loaded.

import { hideForgeries } from './end-to-end/events.ts'
import type { SessionEvent } from './frames.ts'

export class EventLog {
  /** All pushed events up to this seq have been received. Undefined before the first event. */
  cursor: number | undefined
  /** The first seq of the contiguous range that ends at the cursor. */
  first = 1
  #events = new Map<number, SessionEvent>()

  /** The contiguous events, oldest first. */
  get events(): SessionEvent[] {
    const found: SessionEvent[] = []
    for (let seq = this.first; seq <= (this.cursor ?? 0); seq++) found.push(this.#events.get(seq) as SessionEvent)
    return hideForgeries(found)
  }

  get(seq: number): SessionEvent | undefined {
    return this.#events.get(seq)
  }

  /** Adds a pushed or acked event. Returns false if there is a gap before it, which the caller must fetch. */
  push(event: SessionEvent): boolean {
    const { seq } = event
    if (this.cursor === undefined) {
      this.first = seq
      this.cursor = seq - 1
    }
    if (seq > this.cursor + 1) return false
    this.#put(event)
    while (this.#events.has(this.cursor + 1)) this.cursor++
    this.#extendBackward()
    return true
  }

  /** Adds a page of history, oldest first. Events after the cursor are skipped, because the node pushes them. */
  addHistory(events: readonly SessionEvent[]): void {
    const isFirst = this.cursor === undefined
    for (const event of events) {
      if (isFirst) this.push(event)
      else if (event.seq <= (this.cursor ?? 0)) this.#put(event)
    }
    this.#extendBackward()
  }

  #put(event: SessionEvent) {
    this.#events.set(event.seq, event)
    if (event.kind !== 'erased') return
    for (const [seq, { session, ts }] of this.#events) {
      if (seq <= (event.upto ?? 0)) this.#events.set(seq, { session, seq, ts, kind: 'gone' })
    }
  }

  #extendBackward() {
    while (this.#events.has(this.first - 1)) this.first--
  }
}
