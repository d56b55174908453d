// What the device keeps, so that a reload goes on where the page was: who the visitor is, and what is not acked yet.
// Where browsers forbid it (third-party storage, private windows) a map in memory takes its place.

/** Keys are lists, so that all below one can be read: ['unsent', site, device, n]. */
export type Key = readonly (string | number)[]

export interface Store {
  get<T>(key: Key): Promise<T | undefined>
  /** Everything whose key begins with `key`, in the order of the keys. */
  list<T>(key: Key): Promise<T[]>
  /** Writes all of it or nothing; undefined removes. Resolves when it is on the disk. */
  write(entries: readonly (readonly [Key, unknown])[]): Promise<void>
}

export function memoryStore(): Store {
  const rows = new Map<string, { key: Key; value: unknown }>()
  const id = (key: Key) => JSON.stringify(key)
  const below = (key: Key) => id(key).slice(0, -1)
  return {
    get: async <T>(key: Key) => rows.get(id(key))?.value as T | undefined,
    async list<T>(key: Key) {
      const found = [...rows.values()].filter(row => id(row.key).startsWith(`${below(key)},`))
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
const OPEN_WITHIN_MS = 2000

const promisify = <T>(request: IDBRequest<T>) =>
  new Promise<T>((resolve, reject) => {
    request.onsuccess = () => resolve(request.result)
    request.onerror = () => reject(request.error)
  })

function openDatabase(name: string): Promise<IDBDatabase> {
  const opening = indexedDB.open(name, 1)
  opening.onupgradeneeded = () => opening.result.createObjectStore(TABLE)
  const late = new Promise<never>((_, reject) => setTimeout(reject, OPEN_WITHIN_MS))
  return Promise.race([promisify(opening), late])
}

/** The device's store, or one in memory when there is none or it does not answer. */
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
      // Browsers end the connection of pages that were asleep.
      this.#database = await openDatabase(this.#database.name)
      return begin()
    }
  }

  async get<T>(key: Key): Promise<T | undefined> {
    return promisify((await this.#rows('readonly')).get([...key]))
  }

  async list<T>(key: Key): Promise<T[]> {
    // A list is behind every number and text.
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

/** A store that can be used at once while it is being opened. */
export function deferredStore(opening: Promise<Store>): Store {
  return {
    get: async key => (await opening).get(key),
    list: async key => (await opening).list(key),
    write: async entries => (await opening).write(entries),
  }
}
