// Keeps the login, draft and unsent messages of an app's user on the device, so that each opening reuses one login.
// Invariant: every user has their own keys in the store, and a chat gets only those of one user.
import { ApiError } from '../api.ts'
import { Chat, type ChatOptions } from '../chat.ts'
import { clearVisitor } from '../online.ts'
import type { OutboxEntry } from '../outbox.ts'
import type { Key, Store } from '../store.ts'

const OUTBOX_POLL_MS = 200

type Options = Pick<ChatOptions, 'base' | 'site' | 'fingerprint' | 'connect'>

export class AppLogins {
  #device: Store
  #options: Options
  #isClosed = false
  #lastWrite: Promise<unknown> = Promise.resolve()

  constructor(device: Store, options: Options) {
    this.#device = device
    this.#options = options
  }

  /** Returns the store for this user's chat. */
  async open(user: string): Promise<Store> {
    const store = this.#chatStoreOf(user)
    await this.#track(() => this.#device.write([[this.#indexKey(user), user]])).catch(() => {})
    return store
  }

  /** Signs out all other users, after their unsent messages have been delivered. A later page can finish this. */
  async endOthers(current: string): Promise<void> {
    const others = (await this.#users()).filter(user => user !== current)
    await Promise.all(
      others.map(async user => {
        await this.#deliverUnsent(user)
        if (!this.#isClosed) await this.#end(user)
      }),
    )
  }

  /** Signs out all users immediately, and deletes their unsent messages. */
  async endAll(): Promise<void> {
    await this.close()
    await Promise.all((await this.#users()).map(user => this.#end(user)))
  }

  /** Ignores all later writes of chats. Resolves when the earlier ones are on disk. */
  async close(): Promise<void> {
    this.#isClosed = true
    await this.#lastWrite.catch(() => {})
  }

  /** Runs a chat that has no view. It cannot get a new login, because the app now has another user. */
  async #deliverUnsent(user: string): Promise<void> {
    const store = this.#chatStoreOf(user)
    const hasUnsent = async () => {
      const entries = await store.list<OutboxEntry>(['unsent', this.#options.site]).catch(() => [])
      return entries.some(entry => !entry.failure)
    }
    if (!(await hasUnsent())) return
    const logIn = () => Promise.reject(new ApiError(401))
    const chat = new Chat({ ...this.#options, store, logIn, isProactive: false })
    await chat.start()
    while (!this.#isClosed && !chat.state.refused && (await hasUnsent()))
      await new Promise(resolve => setTimeout(resolve, OUTBOX_POLL_MS))
    chat.stop()
  }

  async #end(user: string): Promise<void> {
    const { base, site } = this.#options
    const { revoked } = await clearVisitor(this.#storeOf(user), [base], site)
    await this.#device.write([[this.#indexKey(user), undefined]]).catch(() => {})
    await revoked
  }

  #users(): Promise<string[]> {
    return this.#device.list<string>(['app-users', this.#options.site]).catch(() => [])
  }

  #indexKey(user: string): Key {
    return ['app-users', this.#options.site, user]
  }

  #storeOf(user: string): Store {
    const own = (key: Key) => ['app', user, ...key]
    return {
      get: key => this.#device.get(own(key)),
      list: key => this.#device.list(own(key)),
      write: entries => this.#device.write(entries.map(([key, value]) => [own(key), value])),
    }
  }

  #chatStoreOf(user: string): Store {
    const store = this.#storeOf(user)
    return { ...store, write: entries => this.#track(() => store.write(entries)) }
  }

  async #track(write: () => Promise<void>): Promise<void> {
    if (this.#isClosed) return
    this.#lastWrite = write()
    await this.#lastWrite
  }
}
