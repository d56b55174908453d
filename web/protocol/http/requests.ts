// Request retries for both HTTP transports. The node ignores duplicates, so a retry is safe whether the request or the
// response was lost.
import type { Connect } from '../transport.ts'

const TRIES_MAX = 4
const PAUSE_MS = 150
/** A body is limited to 256 KiB, and a character takes up to 3 bytes. A single frame always fits. */
const BODY_CHARS_MAX = 80_000

export const pause = (ms: number) => new Promise(resolve => setTimeout(resolve, ms))

/** Rejects if the node refuses the request, or if all tries fail. */
export async function request(url: string, init: RequestInit): Promise<Response> {
  for (let tries = 1; ; tries++) {
    const response = await fetch(url, { ...init, cache: 'no-store' }).catch(() => null)
    if (response?.ok) return response
    const isFinal = response && response.status < 500 && response.status !== 429
    if (isFinal || tries === TRIES_MAX || init.signal?.aborted) throw new Error(`status ${response?.status ?? 0}`)
    await pause(PAUSE_MS * tries)
  }
}

/** Sends frames in numbered requests, one request at a time, so that they stay in order. */
export class FrameSender {
  #url: string
  #signal: AbortSignal
  #onFailure: () => void
  #queue: string[] = []
  #isSending = false
  #count = 0

  constructor(url: string, signal: AbortSignal, onFailure: () => void) {
    this.#url = url
    this.#signal = signal
    this.#onFailure = onFailure
  }

  send(frame: string): void {
    this.#queue.push(frame)
    if (this.#isSending) return
    this.#isSending = true
    // Frames from the same task are batched into one request.
    queueMicrotask(() => this.#sendAll().catch(this.#onFailure))
  }

  async #sendAll() {
    while (this.#queue.length) {
      let body = this.#queue.shift() ?? ''
      while (this.#queue[0] && body.length + this.#queue[0].length < BODY_CHARS_MAX) body += `\n${this.#queue.shift()}`
      const url = `${this.#url}?n=${++this.#count}`
      const { status } = await request(url, { method: 'POST', body, signal: this.#signal })
      // A captive portal answers everything with its own page.
      if (status !== 204) throw new Error(`status ${status}`)
    }
    this.#isSending = false
  }
}

interface ReadContext {
  base: string
  signal: AbortSignal
  /** The node has created the connection, and frames can be sent to this URL. */
  onOpen(url: string): void
  onFrame(frame: string): void
}

/** Builds an HTTP transport from its receiving half. `read` reads frames until the connection ends. */

export function connectOverHttp(read: (context: ReadContext) => Promise<void>): Connect {
  return (base, events) => {
    const controller = new AbortController()
    const { signal } = controller
    let sender: FrameSender | undefined
    const end = () => {
      if (signal.aborted) return
      controller.abort()
      events.onClose()
    }
    const onOpen = (url: string) => {
      sender = new FrameSender(url, signal, end)
      events.onOpen()
    }
    const onFrame = (frame: string) => {
      // A frame may close the connection while the same response still has more frames.
      if (!signal.aborted) events.onFrame(frame)
    }
    read({ base, signal, onOpen, onFrame }).then(end, end)
    return { send: frame => sender?.send(frame), close: () => controller.abort() }
  }
}
