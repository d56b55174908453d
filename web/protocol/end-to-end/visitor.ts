// Decides whether a visitor's chat is encrypted, and loads the cryptography only if it is.
import { ApiError } from '../api.ts'
import type { Outbox, OutboxEvents } from '../outbox.ts'
import type { Session } from '../session.ts'
import type { SiteInfo } from '../state.ts'
import { countOpenKeys, type Decrypt, unreadable } from './events.ts'
import { SendGate } from './send-gate.ts'
import type { VisitorKeys, VisitorKeysOptions } from './visitor-keys.ts'

interface VisitorEncryptionOptions extends VisitorKeysOptions {
  outbox: Outbox
  siteInfo(): SiteInfo
  session(): Session | null
  send: OutboxEvents['request']
  onChange(): void
}

export class VisitorEncryption {
  readonly gate: SendGate
  /** The site's key is missing or cannot be trusted, or the browser cannot encrypt. */
  isStopped = false
  #options: VisitorEncryptionOptions
  #hasStoredKeys = false
  #checkedSite: SiteInfo | undefined

  constructor(options: VisitorEncryptionOptions) {
    this.#options = options
    this.gate = new SendGate({
      outbox: options.outbox,
      isEncrypted: id => (this.#isRequired && this.#awaitsHistory(id) ? undefined : this.isEncrypted),
      encrypt: async (id, entry) => {
        if (this.isStopped) throw new Error('the chat is stopped')
        const session = options.session()
        return (await this.#keys()).encrypt(id, session?.id === id ? session.log.events : [], entry)
      },
      send: (body, onResponse) =>
        options.send(body, frame => {
          const { encrypted } = body
          // The site has a newer key, which a retry fetches.
          if (encrypted && frame.error?.code === 'closed')
            this.#keys()
              .then(keys => keys.retire(encrypted))
              .catch(() => {})
          onResponse(frame)
        }),
    })
  }

  async load(): Promise<void> {
    const { store, site } = this.#options
    this.#hasStoredKeys = Boolean(await store.get(['conversation-keys', site]).catch(() => null))
  }

  /** Undefined until the state is known. An open conversation stays encrypted if the site turns encryption off. */
  get isEncrypted(): boolean | undefined {
    if (this.#isRequired || countOpenKeys(this.#options.session()?.log.events ?? []) > 0) return true
    const isUndecided = this.#hasStoredKeys && this.#awaitsHistory(this.#options.outbox.sender.who?.session)
    return this.#options.siteInfo().isLoaded && !isUndecided ? false : undefined
  }

  /** Verifies the site's key whenever the site's settings have been loaded again. */
  async checkSite(): Promise<void> {
    const site = this.#options.siteInfo()
    if (!site.isLoaded || site === this.#checkedSite) return
    this.#checkedSite = site
    const wasStopped = this.isStopped
    try {
      if (this.#isRequired) await (await this.#keys()).fetchSiteKey()
      this.isStopped = false
    } catch (error) {
      if (error instanceof ApiError && error.isTemporary) return
      console.warn(`Everdesk: cannot encrypt the chat. Check the fingerprint, and that the page uses HTTPS. ${error}`)
      this.isStopped = true
    }
    if (this.isStopped !== wasStopped) this.#options.onChange()
  }

  decrypt: Decrypt = (event, encrypted) =>
    this.#keys()
      .then(keys => keys.decrypt(event, encrypted))
      .catch(() => unreadable(event))

  get #isRequired(): boolean {
    return this.#options.fingerprint !== undefined || this.#options.siteInfo().isEncrypted === true
  }

  /** Only the history shows whether a conversation is open, and which key it uses. */
  #awaitsHistory(id: string | undefined): boolean {
    const session = this.#options.session()
    return session !== null && session.id === id && !session.hasHistory
  }

  async #keys(): Promise<VisitorKeys> {
    return new (await import('./visitor-keys.ts')).VisitorKeys(this.#options)
  }
}
