// Carries what the outbox holds to the site's API, one after the other and each until it is answered. It goes under its `cid`
// as `Idempotency-Key`, so it is there once, however often and from whichever tab it is sent.

import type { SiteSchema } from '../../api/schemas.ts'
import { isTemporary, type SiteApi } from '../../api/site-api.ts'
import { ApiError, retryAfterMs } from '../../protocol/api.ts'
import type { Requests, ServerFrame } from '../../protocol/frames.ts'

const PAUSE_MS_MIN = 200
const PAUSE_MS_MAX = 5000

interface PendingSend {
  body: Requests['send']
  onAnswer: (frame: ServerFrame) => void
}

export class Sender {
  #api: SiteApi
  #session: string
  /** By `cid`, in the order in which they were written. */
  #waiting = new Map<string, PendingSend>()
  #isSending = false
  #resume = () => {}

  constructor(api: SiteApi, session: string) {
    this.#api = api
    this.#session = session
  }

  /** As the outbox asks. It may ask again for what is on its way: that keeps its place, and is tried at once. */
  request = (body: Requests['send'], onAnswer: (frame: ServerFrame) => void): boolean => {
    if (this.#api.isStopped) return false
    this.#waiting.set(body.cid, { body, onAnswer })
    this.#resume()
    if (!this.#isSending) void this.#sendAll()
    return true
  }

  async #sendAll() {
    this.#isSending = true
    for (let pause_ms = PAUSE_MS_MIN; !this.#api.isStopped; ) {
      const [next] = this.#waiting.entries()
      if (!next) break
      const [cid, { body }] = next
      const answer = await this.#send(body)
      if (answer === 'retry') continue
      if (answer) {
        const asked = this.#waiting.get(cid)
        this.#waiting.delete(cid)
        asked?.onAnswer(answer)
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

  /** Null: nobody knows yet what has become of it. `retry`: it was rate limited, and the wait is over. */
  async #send({ cid, n: _, session: __, ...body }: Requests['send']): Promise<ServerFrame | 'retry' | null> {
    try {
      const path = `conversations/${this.#session}/events`
      const { seq, ts, text } = await this.#api.write<SiteSchema<'SentView'>>('POST', path, body, cid)
      return { ack: { session: this.#session, cid, seq, ts, text: text ?? undefined } }
    } catch (error) {
      const status = error instanceof ApiError ? error.status : 0
      if (error instanceof ApiError && status === 429) {
        // Unlike the usual pause, a new message does not cut this one short.
        const wait_ms = retryAfterMs(await error.problem()) ?? 0
        await new Promise(resolve => setTimeout(resolve, wait_ms))
        if (wait_ms > 0) return 'retry'
      }
      // Who logs in again sends it then.
      if (isTemporary(error) || status === 0 || status === 401) return null
      // A filter's rejection has status 422.
      const code = status === 413 ? 'too_large' : status === 403 || status === 422 ? 'forbidden' : 'bad_request'
      return { error: { code, message: `the node answered ${status}` } }
    }
  }
}
