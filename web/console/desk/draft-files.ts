// The files of an agent's drafts. They are stored on the device, and uploaded again after a reload.

import { FILE_ROW } from '../../api/stored-drafts.ts'
import { Observable } from '../../protocol/observable.ts'
import { randomId } from '../../protocol/outbox.ts'
import type { Store } from '../../protocol/store.ts'
import { LARGE_FILE_BYTES_MAX } from '../../protocol/uploads.ts'

/** The files of an abandoned draft are deleted after this time. */
const KEPT_MS = 30 * 86_400_000

/** `side` is a forward, or a reply in a side conversation. */
type Field = 'reply' | 'note' | 'side'

interface DraftFile {
  id: string
  draft: string
  field: Field
  file: File
  /** Not every browser keeps a stored file's name. */
  name: string
  at: number
}

export class DraftFiles extends Observable {
  #store: Store
  #account: string
  #files: DraftFile[] = []
  #onRemove: (id: string) => void

  constructor(store: Store, account: string, onRemove: (id: string) => void) {
    super()
    this.#store = store
    this.#account = account
    this.#onRemove = onRemove
  }

  async load(): Promise<void> {
    const rows = await this.#store.list<DraftFile>([FILE_ROW, this.#account]).catch(() => [])
    for (const row of rows.sort((a, b) => a.at - b.at)) {
      if (Date.now() - row.at > KEPT_MS) this.#write(row.id, undefined)
      else if (!this.#files.some(({ id }) => id === row.id))
        this.#files.push({ ...row, file: new File([row.file], row.name, { type: row.file.type }) })
    }
    this.notify(() => {})
  }

  list(draft: string, field: Field): DraftFile[] {
    return this.#files.filter(each => each.draft === draft && each.field === field)
  }

  add(draft: string, field: Field, file: File, isStored = true): string {
    // Files that are attached together keep their order.
    const at = Math.max(Date.now(), (this.#files.at(-1)?.at ?? 0) + 1)
    const row = { id: randomId(12), draft, field, file, name: file.name, at }
    this.#files.push(row)
    if (isStored && file.size <= LARGE_FILE_BYTES_MAX) this.#write(row.id, row)
    this.notify(() => {})
    return row.id
  }

  remove(id: string): void {
    this.#write(id, undefined)
    this.forget(id)
    this.#onRemove(id)
  }

  /** Drops a file that another tab has sent or removed. */
  forget(id: string): void {
    this.#files = this.#files.filter(each => each.id !== id)
    this.notify(() => {})
  }

  /** If the device has no room, the composer names the missing file after a reload. */
  #write(id: string, row: DraftFile | undefined) {
    this.#store.write([[[FILE_ROW, this.#account, id], row]]).catch(() => {})
  }
}
