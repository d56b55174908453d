// This browser's access to the site's end-to-end encrypted conversations.
import type { SiteApi } from '../../api/site-api.ts'
import type { EndToEndView } from '../../api/types.ts'
import type { Keyring } from '../../protocol/end-to-end/device.ts'
import { type Decrypt, unreadable } from '../../protocol/end-to-end/events.ts'
import type { Encrypted, SendBody } from '../../protocol/frames.ts'
import { Observable } from '../../protocol/observable.ts'
import type { OutboxEntry } from '../../protocol/outbox.ts'
import type { Store } from '../../protocol/store.ts'

const FRESH_MS = 60_000
/** A site with keys is checked more often, because this device can be approved or removed at any time. */
const FRESH_WITH_KEYS_MS = 2000

const loadKeys = () => import('../encryption/keys.ts')

export interface DeviceState {
  /** `none`: the site has no keys. `changed`: its signing key is not the one that this browser registered with. */
  status: 'none' | 'unsupported' | 'unregistered' | 'changed' | 'waiting' | 'approved'
  keyring: Keyring
  fingerprint?: string
}

const NO_KEYS: DeviceState = { status: 'none', keyring: new Map() }

export class DeskEncryption extends Observable<DeviceState> {
  state = NO_KEYS
  #api: SiteApi
  #store: Store
  #agent: string
  #loading = Promise.resolve()
  #loadedAt = 0
  #sawUnknownKey = false

  constructor(api: SiteApi, store: Store, agent: string) {
    super()
    this.#api = api
    this.#store = store
    this.#agent = agent
  }

  /** Loads the keys again if they are stale. It never rejects. */
  refresh(): Promise<void> {
    const hasKeys = this.#sawUnknownKey || this.state.status !== 'none'
    if (Date.now() - this.#loadedAt >= (hasKeys ? FRESH_WITH_KEYS_MS : FRESH_MS)) {
      this.#sawUnknownKey = false
      this.#loadedAt = Date.now()
      this.#loading = this.#load().catch(() => {
        this.#loadedAt = 0
      })
    }
    return this.#loading
  }

  /** Registers this browser, so that an owner can approve it. */
  async requestAccess(name: string): Promise<void> {
    const { signing_key } = await this.#api.get<EndToEndView>('end-to-end')
    if (signing_key) {
      const { public_key } = await (await loadKeys()).ensureDevice(this.#store, this.#agent, signing_key)
      await this.#api.write('POST', 'end-to-end/devices', { name, public_key })
    }
    await this.#load()
  }

  decrypt: Decrypt = async (event, encrypted) => {
    if (!this.state.keyring.has(encrypted.key)) {
      this.#sawUnknownKey = true
      await this.refresh()
    }
    return this.decryptWithKnownKeys(event, encrypted)
  }

  decryptWithKnownKeys: Decrypt = (event, encrypted) =>
    loadKeys()
      .then(async ({ decryptMessage, messageKey }) =>
        decryptMessage(await messageKey(this.state.keyring, event.session, encrypted), event, encrypted),
      )
      .catch(() => unreadable(event))

  /** A reply uses the key of `latest`, the visitor's latest message. */
  async encrypt(session: string, entry: OutboxEntry, latest: Encrypted | undefined): Promise<SendBody> {
    const { note } = entry.body
    // This device may have been removed, or the site key replaced.
    await this.#load()
    const { keyring } = this.state
    const header = note
      ? { key: Math.max(0, ...keyring.keys()), note: true, mentions: note.mentions }
      : latest && { key: latest.key, wrapped: latest.wrapped }
    if (!header) throw new Error('there is no accepted key of the visitor')
    const { encryptMessage, messageKey } = await loadKeys()
    return encryptMessage(await messageKey(keyring, session, header), header, { session, sender: this.#agent }, entry)
  }

  async #load() {
    const site = await this.#api.get<EndToEndView>('end-to-end')
    const state = site.signing_key ? await (await loadKeys()).unlockDevice(this.#store, this.#agent, site) : NO_KEYS
    if (state === this.state) return
    this.state = state
    this.notify(() => this.state)
  }
}
