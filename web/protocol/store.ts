// The device's persistent store for state that must survive a reload, such as the visitor and unacked messages.
// If the browser blocks storage, as in third-party frames or private windows, an in-memory map is used instead.

/** Keys are arrays, so that they can be listed by prefix: ['unsent', site, device, n]. */
export type Key = readonly (string | number)[]

export interface Store {
  get<T>(key: Key): Promise<T | undefined>
  /** Returns all values whose key starts with `key`, in key order. */
  list<T>(key: Key): Promise<T[]>
  /** Writes all entries atomically. An undefined value deletes its key. Resolves when the write is on disk. */
  write(entries: readonly (readonly [Key, unknown])[]): Promise<void>
}

export function memoryStore(): Store {
  const rows = new Map<string, { key: Key; value: unknown }>()
  const id = (key: Key) => JSON.stringify(key)
  const prefixOf = (key: Key) => id(key).slice(0, -1)
  return {
    get: async <T>(key: Key) => rows.get(id(key))?.value as T | undefined,
    async list<T>(key: Key) {
      const found = [...rows.values()].filter(row => id(row.key).startsWith(`${prefixOf(key)},`))
      return found.sort((a, b) => compare(a.key, b.key)).map(row => row.value as T)
    },
    async write(entries) {
      for (const [key, value] of entries) {
        if (value === undefined) rows.delete(id(key))
        else rows.set(id(key), { key, value: structuredClone(value) })
      }
    },
  }
}

function compare(a: Key, b: Key): number {
  const at = a.findIndex((part, i) => part !== b[i])
  return at < 0 ? 0 : (a[at] as string) < (b[at] as string) ? -1 : 1
}

const TABLE = 'rows'
const OPEN_TIMEOUT_MS = 2000

const promisify = <T>(request: IDBRequest<T>) =>
  new Promise<T>((resolve, reject) => {
    request.onsuccess = () => resolve(request.result)
    request.onerror = () => reject(request.error)
  })

function openDatabase(name: string): Promise<IDBDatabase> {
  const opening = indexedDB.open(name, 1)
  opening.onupgradeneeded = () => opening.result.createObjectStore(TABLE)
  const timeout = new Promise<never>((_, reject) => setTimeout(reject, OPEN_TIMEOUT_MS))
  return Promise.race([promisify(opening), timeout])
}

/** Opens the device's store. Falls back to memory if it is unavailable or does not open in time. */
export async function openStore(onFallback?: () => void, name = 'everdesk'): Promise<Store> {
  try {
    return new DeviceStore(await openDatabase(name))
  } catch {
    onFallback?.()
    return memoryStore()
  }
}

class DeviceStore implements Store {
  #database: IDBDatabase

  constructor(database: IDBDatabase) {
    this.#database = database
  }

  async #rows(mode: IDBTransactionMode) {
    const begin = () => this.#database.transaction(TABLE, mode, { durability: 'strict' }).objectStore(TABLE)
    try {
      return begin()
    } catch {
      // Browsers close the database connection of suspended pages.
      this.#database = await openDatabase(this.#database.name)
      return begin()
    }
  }

  async get<T>(key: Key): Promise<T | undefined> {
    return promisify((await this.#rows('readonly')).get([...key]))
  }

  async list<T>(key: Key): Promise<T[]> {
    // In IndexedDB, an array sorts after every number and string.
    return promisify((await this.#rows('readonly')).getAll(IDBKeyRange.bound([...key], [...key, []])))
  }

  async write(entries: readonly (readonly [Key, unknown])[]): Promise<void> {
    const rows = await this.#rows('readwrite')
    for (const [key, value] of entries) {
      if (value === undefined) rows.delete([...key])
      else rows.put(value, [...key])
    }
    await new Promise<void>((resolve, reject) => {
      rows.transaction.oncomplete = () => resolve()
      rows.transaction.onabort = () => reject(rows.transaction.error)
    })
  }
}

/** Returns a store that can be used immediately, and whose calls wait for `opening`. */
export function deferredStore(opening: Promise<Store>): Store {
  return {
    get: async key => (await opening).get(key),
    list: async key => (await opening).list(key),
    write: async entries => (await opening).write(entries),
  }
}
