// Asks the app for its user's identity, and exchanges that for a login.
// Invariant: a login that has ended is replaced only with an identity that the app has sent since then.
import type { Identity } from '../../npm/index.d.ts'
import { ApiError } from '../api.ts'
import { userOf } from '../online.ts'
import type { Account } from '../outbox.ts'
import type { VisitorApi } from '../visitor-api.ts'
import type { Emit } from './bridge.ts'

/** The request is repeated, because the app may have failed to reach its own server. */
const REPEAT_MS = 10_000
/** After this many refused identities in a row, the chat asks the user to sign in. */
const REFUSALS_MAX = 3

/** Null is a guest. */
export type AppIdentity = Identity | null

export class IdentityRequests {
  #emit: Emit
  #answer: Promise<AppIdentity> | undefined
  #resolve: ((identity: AppIdentity) => void) | undefined
  #timer: ReturnType<typeof setInterval> | undefined

  constructor(emit: Emit) {
    this.#emit = emit
  }

  /** Returns the identity that has not been used yet, or else asks the app for one. */
  next(): Promise<AppIdentity> {
    this.#answer ??= new Promise(resolve => {
      this.#resolve = resolve
      this.#timer = setInterval(() => this.repeat(), REPEAT_MS)
      this.repeat()
    })
    return this.#answer
  }

  /** Asks the app again, if a request is waiting for an answer. */
  repeat(): void {
    if (this.#resolve) this.#emit('identity:requested')
  }

  /** Returns false if no request is waiting for an answer. */
  answer(identity: AppIdentity): boolean {
    const resolve = this.#resolve
    this.#resolve = undefined
    clearInterval(this.#timer)
    resolve?.(identity)
    return resolve !== undefined
  }

  /** Drops the last answer, so that the next login needs a new one. */
  discard(): void {
    this.#answer = undefined
  }

  /** Rejects like the node's response. After a temporary error, the next call uses the same identity. */
  async logIn(api: Pick<VisitorApi, 'createOrIdentify'>): Promise<Account> {
    for (let refusals = 1; ; refusals++) {
      const identity = await this.next()
      try {
        const account = await api.createOrIdentify(identity ?? undefined)
        this.discard()
        return identity ? { ...account, user: userOf(identity) } : account
      } catch (error) {
        if (!(error instanceof ApiError) || error.isTemporary) throw error
        this.discard()
        if (!identity || error.status !== 401) throw error
        this.#emit('error', { reason: 'identity_refused' })
        if (refusals === REFUSALS_MAX) throw error
      }
    }
  }
}
