// Sends the outbox's messages one at a time, and retries each until it gets a response. A plain reply in the agent's
// own live chat tries the socket first. Without an ack from there, HTTP decides its outcome.
// A message's `cid` is its `Idempotency-Key`, so it is stored once, however often and from whichever tab it is sent.

import type { SiteSchema } from '../../api/schemas.ts'
import { isTemporary, type SiteApi } from '../../api/site-api.ts'
import { ApiError, retryAfterMs } from '../../protocol/api.ts'
import { SILENCE_MS } from '../../protocol/connection.ts'
import type { Requests, ServerFrame } from '../../protocol/frames.ts'
import type { SendRequest } from '../../protocol/session.ts'
import { replyCid } from './reply-identity.ts'

const PAUSE_MS_MIN = 200
const PAUSE_MS_MAX = 5000
/** A node closes a socket that sends one. */
const UNPAIRED_SURROGATE = /\p{Cs}/u

interface PendingSend {
  body: Requests['send']
  onAnswer: (frame: ServerFrame) => void
  stored: Promise<void> | undefined
}

export interface SenderSocket {
  /** The socket's device must be `HTTP_DEVICE`. */
  request: SendRequest
  isOwnLiveChat(): boolean
  /** Resolves once the device has stored the queued messages, and the end of their drafts. */
  whenStored?(): Promise<void>
}

export class Sender {
  #api: SiteApi
  #session: string
  #socket: SenderSocket
  /** The pending messages by `cid`, in the order in which they were written. */
  #waiting = new Map<string, PendingSend>()
  #isSending = false
  #resume = () => {}

  constructor(api: SiteApi, session: string, socket: SenderSocket) {
    this.#api = api
    this.#session = session
    this.#socket = socket
  }

  /**
   * Queues a message for the outbox. A message that is already queued keeps its position and is retried immediately.
   */
  request = (body: Requests['send'], onAnswer: (frame: ServerFrame) => void): boolean => {
    if (this.#api.isStopped) return false
    this.#waiting.set(body.cid, { body, onAnswer, stored: this.#socket.whenStored?.() })
    this.#resume()
    if (!this.#isSending) void this.#sendAll()
    return true
  }

  async #sendAll() {
    this.#isSending = true
    for (let pause_ms = PAUSE_MS_MIN; !this.#api.isStopped; ) {
      const [next] = this.#waiting.entries()
      if (!next) break
      const [cid, { body, stored }] = next
      await stored
      const response = (await this.#sendOverSocket(body)) ?? (await this.#post(body))
      if (response === 'retry') continue
      if (response) {
        const pending = this.#waiting.get(cid)
        this.#waiting.delete(cid)
        pending?.onAnswer(response)
        pause_ms = PAUSE_MS_MIN
      } else {
        await this.#pause(pause_ms)
        pause_ms = Math.min(2 * pause_ms, PAUSE_MS_MAX)
      }
    }
    this.#isSending = false
  }

  #pause(ms: number): Promise<void> {
    return new Promise(resolve => {
      const timer = setTimeout(resolve, ms)
      this.#resume = () => {
        clearTimeout(timer)
        resolve()
      }
    })
  }

  /** Returns the ack, or null if the message does not suit the socket or gets no ack in time. */
  async #sendOverSocket({ cid: key, n: _, session, ...body }: Requests['send']): Promise<ServerFrame | null> {
    const { text, reply_to: __, ...others } = body
    const isPlain = text && !UNPAIRED_SURROGATE.test(text) && Object.keys(others).length === 0
    if (!isPlain || !this.#socket.isOwnLiveChat()) return null
    const cid = await replyCid(this.#api.token, key, { ...body, text }).catch(() => null)
    if (!cid) return null
    return new Promise(resolve => {
      const finish = ({ ack }: ServerFrame = {}) => {
        clearTimeout(timer)
        resolve(ack ? { ack: { ...ack, cid: key } } : null)
      }
      const timer = setTimeout(() => finish(), SILENCE_MS)
      // It has no `n`, because numbered and unnumbered sends are not deduplicated against each other.
      const unnumbered = { session, cid, ...body } as Requests['send']
      if (!this.#socket.request('send', unnumbered, finish)) finish()
    })
  }

  /** Returns null if the outcome is unknown, and `retry` after waiting out a rate limit. */
  async #post({ cid, n: _, session: __, email, ...body }: Requests['send']): Promise<ServerFrame | 'retry' | null> {
    try {
      const path = `conversations/${this.#session}/${email ? 'emails' : 'events'}`
      const { seq, ts, text } = await this.#api.write<SiteSchema<'SentView'>>('POST', path, { ...body, ...email }, cid)
      return { ack: { session: this.#session, cid, seq, ts, text: text ?? undefined } }
    } catch (error) {
      const status = error instanceof ApiError ? error.status : 0
      if (error instanceof ApiError && status === 429) {
        // A new message interrupts the usual retry delay, but not this one.
        const wait_ms = retryAfterMs(await error.problem()) ?? 0
        await new Promise(resolve => setTimeout(resolve, wait_ms))
        if (wait_ms > 0) return 'retry'
      }
      // After a 401, the message stays in the outbox and is sent when the agent signs in again.
      if (isTemporary(error) || status === 0 || status === 401) return null
      // A filter's rejection has status 422.
      const code = status === 413 ? 'too_large' : status === 403 || status === 422 ? 'forbidden' : 'bad_request'
      return { error: { code, message: `the node answered ${status}` } }
    }
  }
}
