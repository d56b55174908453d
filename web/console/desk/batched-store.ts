// Joins the writes of one action, so that a message enters the outbox and leaves its draft in the same transaction.
// A reload aborts unfinished transactions, so the sender waits for `whenWritten`.
// Invariant: after a reload, a reply is either still a draft or on its way, never both.

import { FILE_ROW } from '../../api/stored-drafts.ts'
import type { Key, Store } from '../../protocol/store.ts'

type Entries = Parameters<Store['write']>[0]

/** A store that hangs delays a message by at most this long. */
const WAIT_MS_MAX = 1000

export class BatchedStore implements Store {
  #store: Store
  #batch: Entries[number][] | null = null
  #written = Promise.resolve()
  /** Every call reaches the store one microtask later, so they keep their order. */
  #started = Promise.resolve()

  constructor(store: Store) {
    this.#store = store
  }

  get<T>(key: Key): Promise<T | undefined> {
    return this.#started.then(() => this.#store.get<T>(key))
  }

  list<T>(key: Key): Promise<T[]> {
    return this.#started.then(() => this.#store.list<T>(key))
  }

  write(entries: Entries): Promise<void> {
    // A file may not fit on the device, which must not fail the other writes.
    if (entries.some(([key, value]) => key[0] === FILE_ROW && value !== undefined)) {
      this.#batch = null
      return this.#started.then(() => this.#store.write(entries))
    }
    if (this.#batch) this.#batch.push(...entries)
    else {
      const batch = [...entries]
      this.#batch = batch
      this.#written = this.#started.then(() => {
        if (this.#batch === batch) this.#batch = null
        return this.#store.write(batch)
      })
    }
    return this.#written
  }

  /** Resolves when the writes so far have ended, whether or not they succeeded. */
  whenWritten(): Promise<void> {
    return new Promise(resolve => {
      const timer = setTimeout(resolve, WAIT_MS_MAX)
      const finish = () => {
        clearTimeout(timer)
        resolve()
      }
      this.#written.then(finish, finish)
    })
  }
}
