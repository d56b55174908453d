// Files on their way to the node, each under a key of its own: so it may be tried again, and is kept once.
import { retryAfterMs } from './api.ts'
import type { EncryptedFile } from './end-to-end/files.ts'
import type { WireFile } from './frames.ts'
import type { Upload } from './state.ts'
import { fileInfo } from './timeline.ts'

export const FILE_BYTES_MAX = 10 << 20
/** Photos that are made smaller when they are above the limit, where the browser can read them. */
const PHOTO = /^image\/(jpe?g|png|webp|hei[cf]|avif)$/
const RETRY_MS = 3000
/** How often a proxy may reject a file, or the code that shrinks photos may fail to load, as it does after an upgrade. */
const MISSES_MAX = 5
const FAILURES: Record<number, Upload['failure']> = { 413: 'too_large', 422: 'quota', 507: 'storage_full' }

type Entry = { -readonly [K in keyof Upload]: Upload[K] }

interface ActiveUpload {
  source: File
  /** Kept for retries, which must send the same bytes. */
  encrypted?: EncryptedFile
  shown: Entry
  sent: WireFile | null
  request: XMLHttpRequest | null
  retry: ReturnType<typeof setTimeout> | undefined
  misses: number
}

/** Where to, and as whom; null while that is not known yet. */
export interface UploadTarget {
  base: string
  token: string
  /** Of agents, who say in which conversation. */
  path?: string
  isEncrypted?: boolean
}

export class Uploads {
  #running = new Map<string, ActiveUpload>()
  #target: () => UploadTarget | null
  #onChange: () => void

  constructor(target: () => UploadTarget | null, onChange: () => void) {
    this.#target = target
    this.#onChange = onChange
  }

  get list(): Upload[] {
    return Array.from(this.#running.values(), ({ shown }) => ({ ...shown }))
  }

  add(key: string, file: File): void {
    const isTooLarge = file.size > FILE_BYTES_MAX && !PHOTO.test(file.type)
    const failure = isTooLarge ? 'too_large' : file.size === 0 ? 'empty' : null
    const state = failure ? 'failed' : 'uploading'
    const shown: Entry = { key, name: file.name, bytes: file.size, progress: 0, state, failure, file: null }
    this.#running.set(key, { source: file, shown, sent: null, request: null, retry: undefined, misses: 0 })
    if (!failure) this.#start(key)
    this.#onChange()
  }

  cancel(key: string): void {
    const upload = this.#running.get(key)
    this.#running.delete(key)
    clearTimeout(upload?.retry)
    upload?.request?.abort()
    this.#onChange()
  }

  /** Takes out those that are done, for a message. */
  take(keys: readonly string[]): WireFile[] {
    const taken = keys.flatMap(key => this.#running.get(key)?.sent ?? [])
    for (const key of keys) if (this.#running.get(key)?.sent) this.#running.delete(key)
    return taken
  }

  /** The visitor or the network is there now. */
  wake(): void {
    for (const [key, { shown }] of this.#running) if (shown.state === 'waiting') this.#start(key)
  }

  #start(key: string) {
    const upload = this.#running.get(key)
    if (!upload) return
    clearTimeout(upload.retry)
    const { shown, source } = upload
    if (source.size > FILE_BYTES_MAX) return void this.#shrink(upload)
    const target = this.#target()
    shown.state = target ? 'uploading' : 'waiting'
    if (!target) return
    if (target.isEncrypted && !upload.encrypted) return void this.#encrypt(upload)
    const file = upload.encrypted?.upload ?? source
    // fetch() does not tell how far an upload is.
    const request = new XMLHttpRequest()
    upload.request = request
    request.open('POST', `${target.base}v1/${target.path ?? 'attachments'}?name=${encodeURIComponent(file.name)}`)
    request.setRequestHeader('Authorization', `Bearer ${target.token}`)
    request.setRequestHeader('Idempotency-Key', key)
    request.upload.onprogress = ({ loaded, total }) => {
      shown.progress = total ? loaded / total : 0
      this.#onChange()
    }
    request.onloadend = () => {
      if (this.#running.get(key) !== upload || upload.request !== request) return
      this.#end(upload, request, target.base)
      this.#onChange()
    }
    request.send(file)
  }

  async #encrypt(upload: ActiveUpload) {
    try {
      upload.encrypted = await (await import('./end-to-end/files.ts')).encryptFile(upload.source)
      this.#start(upload.shown.key)
    } catch {
      Object.assign(upload.shown, { state: 'failed', failure: 'refused' })
    }
    this.#onChange()
  }

  /** Goes on with a smaller photo in the place of the one that was chosen. */
  async #shrink(upload: ActiveUpload) {
    const { shown, source } = upload
    const isWanted = () => this.#running.get(shown.key) === upload
    shown.state = 'uploading'
    const code = await import('./shrink-photo.ts').catch(() => null)
    const photo = await code?.shrinkPhoto(source, FILE_BYTES_MAX, isWanted)
    if (!isWanted()) return
    if (photo) {
      upload.source = photo
      Object.assign(shown, { name: photo.name, bytes: photo.size })
      this.#start(shown.key)
    } else if (!code && (!navigator.onLine || ++upload.misses < MISSES_MAX)) this.#wait(upload)
    else Object.assign(shown, { state: 'failed', failure: 'too_large' })
    this.#onChange()
  }

  #wait(upload: ActiveUpload, limited_ms?: number) {
    Object.assign(upload.shown, { state: 'waiting', progress: 0, isLimited: limited_ms !== undefined })
    upload.retry = setTimeout(() => this.#start(upload.shown.key), limited_ms ?? RETRY_MS)
  }

  #end(upload: ActiveUpload, request: XMLHttpRequest, base: string) {
    const { shown } = upload
    // An HTML page comes from a captive portal, which passes, or from a proxy that rejects the file every time.
    const isPage = request.getResponseHeader('Content-Type')?.startsWith('text/html')
    const isRejected = () =>
      request.status === 413 || (request.status >= 400 && request.status < 500 && ++upload.misses >= MISSES_MAX)
    const status = isPage && !isRejected() ? 0 : request.status
    upload.request = null
    if (status === 200) {
      const stored = JSON.parse(request.responseText) as WireFile
      const { encrypted, source } = upload
      upload.sent = encrypted
        ? { ...stored, name: source.name, type: source.type, bytes: source.size, key: encrypted.key }
        : stored
      Object.assign(shown, { state: 'done', progress: 1, file: fileInfo(base, upload.sent) })
    } else if (status === 429) {
      this.#wait(upload, retryDelayMs(request.responseText))
    } else if (status === 0 || status === 409 || (status >= 500 && !FAILURES[status])) {
      this.#wait(upload)
    } else {
      Object.assign(shown, { state: 'failed', failure: FAILURES[status] ?? 'refused' })
    }
  }
}

function retryDelayMs(body: string): number {
  try {
    return retryAfterMs(JSON.parse(body)) ?? RETRY_MS
  } catch {
    return RETRY_MS
  }
}
