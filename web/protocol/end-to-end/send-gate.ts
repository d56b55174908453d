// Sits between an outbox and the network, and replaces text with ciphertext.
// Invariant: text passes only if the conversation is known not to be encrypted. If encryption fails, so does the send.
import { ApiError } from '../api.ts'
import type { Requests, SendBody, ServerFrame, WireError } from '../frames.ts'
import type { Outbox, OutboxEntry, OutboxEvents } from '../outbox.ts'

const UNKNOWN_RETRY_MS = 100
const NETWORK_RETRY_MS = 2000

export interface SendGateOptions {
  outbox: Outbox
  /** Returns undefined until the session's encryption state is known. */
  isEncrypted(session: string): boolean | undefined
  encrypt(session: string, entry: OutboxEntry): Promise<SendBody>
  send: OutboxEvents['request']
}

export class SendGate {
  #options: SendGateOptions
  #failures = new WeakMap<OutboxEntry, WireError>()
  #isEncrypting = false
  #retry: ReturnType<typeof setTimeout> | undefined

  constructor(options: SendGateOptions) {
    this.#options = options
  }

  /**
   * Returns false until the message is encrypted, so that the outbox holds back later ones. Then flushes the outbox.
   */
  request(body: Requests['send'], onResponse: (frame: ServerFrame) => void): boolean {
    const { outbox, isEncrypted, send } = this.#options
    const { session, cid, n, text, note, edit, rate } = body
    if ((text ?? note ?? edit ?? rate?.comment) === undefined) return send(body, onResponse)
    const entry = outbox.unsent.find(each => each.cid === cid)
    if (!entry) return false
    if (entry.sealed?.session === session) return send({ ...entry.sealed, cid, n }, onResponse)
    const mustEncrypt = entry.mustEncrypt || entry.files?.some(({ key }) => key) || isEncrypted(session)
    if (mustEncrypt === false) return send(body, onResponse)
    if (mustEncrypt === undefined) {
      this.#flushAfter(UNKNOWN_RETRY_MS)
      return false
    }
    if (rate) return send({ ...body, rate: { ...rate, comment: undefined } }, onResponse)
    const error = edit ? { code: 'forbidden', message: 'edits cannot be encrypted' } : this.#failures.get(entry)
    if (error) queueMicrotask(() => onResponse({ error }))
    else if (!this.#isEncrypting) void this.#encrypt(session, entry)
    return error !== undefined
  }

  async #encrypt(session: string, entry: OutboxEntry) {
    const { outbox, encrypt } = this.#options
    this.#isEncrypting = true
    try {
      await outbox.update(entry, { mustEncrypt: true })
      await outbox.update(entry, { sealed: { ...(await encrypt(session, entry)), session } })
    } catch (error) {
      if (error instanceof ApiError && error.isTemporary) return this.#flushAfter(NETWORK_RETRY_MS)
      this.#failures.set(entry, {
        code: error instanceof RangeError ? 'too_large' : 'bad_request',
        message: String(error),
      })
    } finally {
      this.#isEncrypting = false
    }
    outbox.flush()
  }

  #flushAfter(ms: number) {
    clearTimeout(this.#retry)
    this.#retry = setTimeout(() => this.#options.outbox.flush(), ms)
  }
}
