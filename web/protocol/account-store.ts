// Keeps the visitor's account on the device, and a copy in the host page's storage, which Safari keeps for longer.
// Invariant: a host page only gets the token of an anonymous visitor that was created on that page.
import type { AccountBackup } from './chat.ts'
import type { Account } from './outbox.ts'
import type { Store } from './store.ts'

export class AccountStore {
  #store: Store
  #key: readonly string[]
  #backup: AccountBackup | undefined
  /** The token that the host page may have. */
  #sharedToken: string | undefined

  constructor(store: Store, site: string, backup?: AccountBackup) {
    this.#store = store
    this.#key = ['account', site]
    this.#backup = backup
  }

  /** Returns the stored account, or else the host page's copy. Call it only at startup: the copy is not updated. */
  async restore(): Promise<Account | undefined> {
    const copy = parseAccount(this.#backup?.saved)
    this.#sharedToken = copy?.token
    return (await this.load()) ?? copy
  }

  load(): Promise<Account | undefined> {
    return this.#store.get<Account>(this.#key).catch(() => undefined)
  }

  allowBackup({ token }: Account): void {
    this.#sharedToken = token
  }

  save(account: Account | undefined): Promise<void> {
    if (!account || account.user) this.#backup?.save(null)
    else this.#backup?.save(account.token === this.#sharedToken ? JSON.stringify(account) : undefined)
    return this.#store.write([[this.#key, account]]).catch(() => {})
  }
}

function parseAccount(json: string | null | undefined): Account | undefined {
  try {
    const { visitor, session, token } = JSON.parse(json ?? '')
    return [visitor, session, token].every(part => typeof part === 'string') ? { visitor, session, token } : undefined
  } catch {
    return undefined
  }
}
