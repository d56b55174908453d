// Keeps the files of the visitor's draft on the device, and sends a draft that is waiting for its uploads.
// Invariant: a stored file belongs to one open page, which holds its lock, so two tabs never both send it.
import { holdLock } from './locks.ts'
import type { Key, Store } from './store.ts'
import type { Uploaded, Uploads } from './uploads.ts'

/** A message that the visitor sent while its files were uploading. */
export interface PendingSend {
  text: string
  files: readonly string[]
  replyTo?: number
}

/** The content has its own row, because it is large and written only once. */
interface StoredFile {
  key: string
  name: string
  bytes: number
  at: number
  uploaded?: Uploaded | undefined
  send?: PendingSend | undefined
}

export interface DraftEvents {
  draft(): string
  send(message: PendingSend): void
  onChange(): void
}

export class DraftFiles {
  #store: Store
  #site: string
  #uploads: Uploads
  #events: DraftEvents
  #rows = new Map<string, StoredFile>()
  #pending: PendingSend | undefined
  #clears = 0

  constructor(store: Store, site: string, uploads: Uploads, events: DraftEvents) {
    this.#store = store
    this.#site = site
    this.#uploads = uploads
    this.#events = events
  }

  get isSendPending(): boolean {
    return this.#pending !== undefined
  }

  /** Takes over the files of closed pages. */
  async adopt(): Promise<void> {
    const clears = this.#clears
    const found: [StoredFile, unknown][] = []
    for (const { key } of (await listFiles(this.#store, this.#site)).sort((a, b) => a.at - b.at)) {
      if (this.#rows.has(key) || !(await holdLock(key))) continue
      // Read again, because the owning page may have sent the file before it released the lock.
      const keys = keysOf(this.#site, key)
      const [row, content] = await Promise.all(keys.map(each => this.#store.get(each).catch(() => undefined)))
      if (row) found.push([row as StoredFile, content])
    }
    if (clears !== this.#clears) return
    for (const [row, content] of found) {
      this.#rows.set(row.key, row)
      this.#pending ??= row.send
      this.#uploads.restore(row, content instanceof File ? content : undefined, row.uploaded)
    }
  }

  add(key: string, file: File): void {
    const [rowKey, contentKey] = keysOf(this.#site, key)
    // Distinct times keep the order of files that were selected together.
    const at = Math.max(Date.now(), ...Array.from(this.#rows.values(), each => each.at + 1))
    const row = { key, name: file.name, bytes: file.size, at }
    void holdLock(key)
    this.#rows.set(key, row)
    this.#uploads.add(key, file)
    // The writes are separate, so that a later page reports the file as missing if the browser cannot store it.
    this.#write(rowKey, row)
    if (this.#attached.some(upload => upload.key === key)) this.#write(contentKey, file)
  }

  /** Returns whether the message must wait for its uploads. `update` then sends it. */
  defer(message: PendingSend): boolean {
    if (!this.#attached.some(({ key, state }) => state !== 'done' && message.files.includes(key))) return false
    this.#pending = message
    this.#events.onChange()
    return true
  }

  /** Call it after each change of the draft or the uploads. */
  update(): void {
    this.#sendPending()
    const listed = this.#uploads.list.map(({ key }) => key)
    for (const [key, row] of this.#rows) {
      const uploaded = this.#uploads.uploaded(key)
      if (!listed.includes(key)) {
        this.#rows.delete(key)
        for (const each of keysOf(this.#site, key)) this.#write(each, undefined)
      } else if (row.uploaded !== uploaded || row.send !== this.#pending) {
        this.#write(keysOf(this.#site, key)[0], Object.assign(row, { uploaded, send: this.#pending }))
      }
    }
  }

  /** Deletes all files, including those that other pages have stored. */
  clear(): void {
    this.#clears++
    this.#pending = undefined
    for (const { key } of this.#uploads.list) this.#uploads.cancel(key)
    void storedFileKeys(this.#store, this.#site).then(keys => {
      for (const key of keys) this.#write(key, undefined)
    })
  }

  /** The message stays a draft if an upload fails, or if its text or files change first. */
  #sendPending() {
    const message = this.#pending
    if (!message) return
    const attached = this.#attached
    const isUnchanged =
      message.text === this.#events.draft().trim() && message.files.join() === attached.map(({ key }) => key).join()
    if (isUnchanged && attached.some(({ state }) => state !== 'done')) return
    this.#pending = undefined
    if (isUnchanged) this.#events.send(message)
    this.#events.onChange()
  }

  get #attached() {
    return this.#uploads.list.filter(({ state }) => state !== 'failed')
  }

  /** Storage errors are ignored, because this page also has its files in memory. */
  #write(key: Key, value: unknown) {
    this.#store.write([[key, value]]).catch(() => {})
  }
}

/** The keys of all rows that hold the site's files. */
export async function storedFileKeys(store: Store, site: string): Promise<Key[]> {
  return (await listFiles(store, site)).flatMap(({ key }) => keysOf(site, key))
}

const listFiles = (store: Store, site: string) => store.list<StoredFile>(['file', site]).catch((): StoredFile[] => [])

const keysOf = (site: string, key: string): [row: Key, content: Key] => [
  ['file', site, key],
  ['file-content', site, key],
]
