// Requests that are repeated until they are answered, for both transports over plain HTTP. The node carries a repetition
// out once, so it does not matter whether the request or its answer was lost.
import type { Connect } from '../transport.ts'

const TRIES_MAX = 4
const PAUSE_MS = 150
/** A body may have 256 KiB, and a character takes up to 3 bytes. One frame alone is never larger. */
const BODY_CHARS_MAX = 80_000

export const pause = (ms: number) => new Promise(resolve => setTimeout(resolve, ms))

/** Rejects when the node refuses, or when nobody answers time after time. */
export async function request(address: string, init: RequestInit): Promise<Response> {
  for (let tried = 1; ; tried++) {
    const answer = await fetch(address, { ...init, cache: 'no-store' }).catch(() => null)
    if (answer?.ok) return answer
    const isFinal = answer && answer.status < 500 && answer.status !== 429
    if (isFinal || tried === TRIES_MAX || init.signal?.aborted) throw new Error(`status ${answer?.status ?? 0}`)
    await pause(PAUSE_MS * tried)
  }
}

/** Sends frames to a connection in numbered requests, one after the other: so none overtakes another. */
export class FrameSender {
  #address: string
  #signal: AbortSignal
  #onFailure: () => void
  #waiting: string[] = []
  #isSending = false
  #count = 0

  constructor(address: string, signal: AbortSignal, onFailure: () => void) {
    this.#address = address
    this.#signal = signal
    this.#onFailure = onFailure
  }

  send(frame: string): void {
    this.#waiting.push(frame)
    if (this.#isSending) return
    this.#isSending = true
    // What is said in one go leaves in one request.
    queueMicrotask(() => this.#sendAll().catch(this.#onFailure))
  }

  async #sendAll() {
    while (this.#waiting.length) {
      let body = this.#waiting.shift() ?? ''
      while (this.#waiting[0] && body.length + this.#waiting[0].length < BODY_CHARS_MAX)
        body += `\n${this.#waiting.shift()}`
      const address = `${this.#address}?n=${++this.#count}`
      const { status } = await request(address, { method: 'POST', body, signal: this.#signal })
      // A captive portal answers everything with its own page.
      if (status !== 204) throw new Error(`status ${status}`)
    }
    this.#isSending = false
  }
}

interface ReadContext {
  base: string
  signal: AbortSignal
  /** The connection has been named: frames can be sent to this address. */
  onOpen(address: string): void
  onFrame(frame: string): void
}

/** What differs between the two transports: `read` reads frames until the connection is over. */

export function connectOverHttp(read: (reading: ReadContext) => Promise<void>): Connect {
  return (base, events) => {
    const ending = new AbortController()
    const { signal } = ending
    let sender: FrameSender | undefined
    const end = () => {
      if (signal.aborted) return
      ending.abort()
      events.onClose()
    }
    const onOpen = (address: string) => {
      sender = new FrameSender(address, signal, end)
      events.onOpen()
    }
    const onFrame = (frame: string) => {
      // One frame may end the connection while others of the same answer follow.
      if (!signal.aborted) events.onFrame(frame)
    }
    read({ base, signal, onOpen, onFrame }).then(end, end)
    return { send: frame => sender?.send(frame), close: () => ending.abort() }
  }
}
