// A visitor's conversation keys. Invariant: a key is only ever wrapped to a site key that has passed `fetchSiteKey`.
import { requestAnyNode } from '../api.ts'
import type { Encrypted, SendBody, SessionEvent } from '../frames.ts'
import type { OutboxEntry } from '../outbox.ts'
import type { Store } from '../store.ts'
import { withLock } from '../with-lock.ts'
import { lastClose } from './events.ts'
import { decryptMessage, encryptMessage } from './messages.ts'
import { normalizeHex, type PublicSiteKey, siteFingerprint, verifySiteKey } from './site-keys.ts'
import { type Bytes, fields, fromBase64, randomKey, toBase64, wrap } from './suite.ts'

/** Beyond this many keys, the oldest conversations become unreadable on this device. */
const KEYS_MAX = 500

interface ConversationKey {
  session: string
  /**
   * The session's last seq when the key was generated, or -1 if a node rejected the key. The key is used until the
   * conversation closes.
   */
  since: number
  fingerprint: string
  key: number
  wrapped: string
  secret: Bytes
}

export interface VisitorKeysOptions {
  nodes: readonly string[]
  site: string
  store: Store
  fingerprint?: string
}

export class VisitorKeys {
  #options: VisitorKeysOptions

  constructor(options: VisitorKeysOptions) {
    this.#options = options
  }

  /** Returns the newest site key. Rejects if there is none, or it cannot be trusted. */
  async fetchSiteKey(): Promise<PublicSiteKey & { fingerprint: string }> {
    const { nodes, site } = this.#options
    const key = await (await requestAnyNode(nodes, `sites/${encodeURIComponent(site)}/end-to-end`)).json()
    const fingerprint = await siteFingerprint(key.signing_key)
    if (!this.#trusts(fingerprint)) throw new Error("the site's key does not match the fingerprint")
    await verifySiteKey(key.signing_key, key)
    if ((await this.#load()).some(used => used.fingerprint === fingerprint && used.key > key.number))
      throw new Error("the site's key is older than one that this browser has used")
    return { ...key, fingerprint }
  }

  /** `events` are the session's newest events. */
  async encrypt(session: string, events: readonly SessionEvent[], entry: OutboxEntry): Promise<SendBody> {
    const closedAt = lastClose(events)
    const isCurrent = (key: ConversationKey) =>
      key.session === session && key.since >= closedAt && this.#trusts(key.fingerprint)
    // The lock makes all tabs use one key.
    const { secret, key, wrapped } = await withLock(
      'conversation-keys',
      async () => (await this.#load()).find(isCurrent) ?? this.#generate(session, events.at(-1)?.seq ?? 0),
    )
    return encryptMessage(secret, { key, wrapped }, { session, sender: 'visitor' }, entry)
  }

  async decrypt(event: SessionEvent, encrypted: Encrypted): Promise<SessionEvent> {
    const key = (await this.#load()).find(({ wrapped }) => wrapped === encrypted.wrapped)
    if (!key || !this.#trusts(key.fingerprint)) throw new Error('this browser does not have the conversation key')
    return decryptMessage(key.secret, event, encrypted)
  }

  /** Keeps the key for reading, and makes the next message use a new one. */
  retire({ wrapped }: Encrypted): Promise<void> {
    return withLock('conversation-keys', async () =>
      this.#save((await this.#load()).map(key => (key.wrapped === wrapped ? { ...key, since: -1 } : key))),
    )
  }

  async #generate(session: string, since: number): Promise<ConversationKey> {
    const { number, public_key, fingerprint } = await this.fetchSiteKey()
    const secret = randomKey()
    const wrapped = toBase64(await wrap(fromBase64(public_key), fields('conversation key', number, session), secret))
    const key = { session, since, fingerprint, key: number, wrapped, secret }
    await this.#save([key, ...(await this.#load())].slice(0, KEYS_MAX))
    return key
  }

  #trusts(fingerprint: string): boolean {
    const pinned = this.#options.fingerprint
    return pinned === undefined || normalizeHex(pinned) === fingerprint
  }

  async #load(): Promise<ConversationKey[]> {
    return (await this.#options.store.get<ConversationKey[]>(['conversation-keys', this.#options.site])) ?? []
  }

  #save(keys: readonly ConversationKey[]): Promise<void> {
    return this.#options.store.write([[['conversation-keys', this.#options.site], keys]])
  }
}
