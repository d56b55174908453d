// The events of one session that this page holds.

import { hideForgeries } from './end-to-end/events.ts'
import type { SessionEvent } from './frames.ts'

export class EventLog {
  /** Up to here every event that the node pushed is held. Undefined: nothing came yet. */
  cursor: number | undefined
  /** The first event of the part without gaps that ends at the cursor. */
  first = 1
  #events = new Map<number, SessionEvent>()

  /** Those without gaps, oldest first. */
  get events(): SessionEvent[] {
    const found: SessionEvent[] = []
    for (let seq = this.first; seq <= (this.cursor ?? 0); seq++) found.push(this.#events.get(seq) as SessionEvent)
    return hideForgeries(found)
  }

  get(seq: number): SessionEvent | undefined {
    return this.#events.get(seq)
  }

  /** An event that the node pushed, or an own one that it acked. False: there is a gap before it, ask for the rest. */
  push(event: SessionEvent): boolean {
    const { seq } = event
    if (this.cursor === undefined) {
      this.first = seq
      this.cursor = seq - 1
    }
    if (seq > this.cursor + 1) return false
    this.#put(event)
    while (this.#events.has(this.cursor + 1)) this.cursor++
    this.#join()
    return true
  }

  /** A page of the history, oldest first. What is above the cursor comes by itself. */
  addHistory(events: readonly SessionEvent[]): void {
    const isFirst = this.cursor === undefined
    for (const event of events) {
      if (isFirst) this.push(event)
      else if (event.seq <= (this.cursor ?? 0)) this.#put(event)
    }
    this.#join()
  }

  #put(event: SessionEvent) {
    this.#events.set(event.seq, event)
    if (event.kind !== 'erased') return
    for (const [seq, { session, ts }] of this.#events) {
      if (seq <= (event.upto ?? 0)) this.#events.set(seq, { session, seq, ts, kind: 'gone' })
    }
  }

  #join() {
    while (this.#events.has(this.first - 1)) this.first--
  }
}
