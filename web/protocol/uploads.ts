// Uploads files to the node. Each upload has an idempotency key, so a retry never stores a file twice.
import { retryAfterMs } from './api.ts'
import type { EncryptedFile } from './end-to-end/files.ts'
import type { WireFile } from './frames.ts'
import { randomId } from './outbox.ts'
import type { Upload } from './state.ts'
import { fileInfo } from './timeline.ts'

/** The limit of encrypted files and on messaging platforms. Larger photos are shrunk. */
export const FILE_BYTES_MAX = 10 << 20
/** The limit of agents, and the highest that a site can set for visitors. */
export const LARGE_FILE_BYTES_MAX = 100 << 20
const IMAGE_BYTES_MAX = 32 << 20
/** The photo types that are shrunk when they are large, if the browser can decode them. */
const PHOTO = /^image\/(jpe?g|png|webp|hei[cf]|avif)$/
const RETRY_MS = 3000
/** The URL of an uploaded file is valid for at least this long. */
const UPLOADED_MS_MAX = 3_600_000
/** Limits retries when a proxy rejects the file, or when shrink-photo.ts fails to load, as after an upgrade. */
const FAILED_TRIES_MAX = 5
const FAILURES: Record<number, Upload['failure']> = { 413: 'too_large', 422: 'quota', 507: 'storage_full' }

type MutableUpload = { -readonly [K in keyof Upload]: Upload[K] }

/** A file that a node has stored. Only messages in `session` can have it. */
export interface Uploaded {
  file: WireFile
  session: string | undefined
  at: number
}

interface ActiveUpload {
  /** Each page has its own, because shrinking and encrypting produce other bytes. */
  idempotencyKey: string
  /** Empty if an earlier page could not store the file. */
  source: File
  /** Kept for retries, which must send the same bytes. */
  encrypted?: EncryptedFile
  view: MutableUpload
  uploaded?: Uploaded | undefined
  request: XMLHttpRequest | null
  retry?: ReturnType<typeof setTimeout>
  failedTries: number
  cannotShrink?: boolean
}

/** The node and the credentials to upload with. */
export interface UploadTarget {
  base: string
  token: string
  /** The visitor's session, which a sign-in changes. */
  session?: string
  /** The route for agents, which names the conversation. */
  path?: string
  isEncrypted?: boolean
}

export class Uploads {
  #running = new Map<string, ActiveUpload>()
  #target: () => UploadTarget | null
  #onChange: () => void
  #bytesMax: () => number

  constructor(target: () => UploadTarget | null, onChange: () => void, bytesMax = () => FILE_BYTES_MAX) {
    this.#bytesMax = bytesMax
    this.#target = target
    this.#onChange = onChange
  }

  get list(): Upload[] {
    return Array.from(this.#running.values(), ({ view }) => ({ ...view }))
  }

  add(key: string, file: File): void {
    const { name, size: bytes } = file
    const view: MutableUpload = { key, name, bytes, progress: 0, state: 'uploading', failure: null, file: null }
    this.#running.set(key, { idempotencyKey: key, source: file, view, request: null, failedTries: 0 })
    this.#start(key)
    this.#onChange()
  }

  /** Lists a file of an earlier page. `wake` uploads it again unless `uploaded` is still usable. */
  restore({ key, name, bytes }: Pick<Upload, 'key' | 'name' | 'bytes'>, file?: File, uploaded?: Uploaded): void {
    this.#running.set(key, {
      idempotencyKey: randomId(12),
      source: file ?? new File([], name),
      view: { key, name, bytes, progress: 0, state: 'waiting', failure: null, file: null },
      uploaded: uploaded && Date.now() - uploaded.at < UPLOADED_MS_MAX ? uploaded : undefined,
      request: null,
      failedTries: 0,
    })
    this.#onChange()
  }

  uploaded(key: string): Uploaded | undefined {
    return this.#running.get(key)?.uploaded
  }

  cancel(key: string): void {
    const upload = this.#running.get(key)
    this.#running.delete(key)
    clearTimeout(upload?.retry)
    upload?.request?.abort()
    this.#onChange()
  }

  /** Removes the finished uploads among `keys` and returns them, to attach to a message. */
  take(keys: readonly string[]): WireFile[] {
    const taken = keys.flatMap(key => this.uploaded(key)?.file ?? [])
    for (const key of keys) if (this.uploaded(key)) this.#running.delete(key)
    return taken
  }

  /** Resumes waiting uploads once the visitor exists or the network is back, and repeats those of another session. */
  wake(): void {
    for (const [key, { view, uploaded }] of this.#running) {
      if (view.state === 'waiting' || uploaded?.session) this.#start(key)
    }
  }

  #start(key: string) {
    const upload = this.#running.get(key)
    if (!upload) return
    clearTimeout(upload.retry)
    const { view, source } = upload
    const target = this.#target()
    if (upload.uploaded) {
      if (!target) return
      if (upload.uploaded.session === target.session) {
        Object.assign(view, { state: 'done', progress: 1, file: fileInfo(target.base, upload.uploaded.file) })
        return this.#onChange()
      }
      upload.uploaded = undefined
      Object.assign(view, { progress: 0, file: null })
    }
    if (source.size === 0) {
      Object.assign(view, { state: 'failed', failure: view.bytes ? 'refused' : 'empty' })
      return this.#onChange()
    }
    const ofKind = target?.isEncrypted ? FILE_BYTES_MAX : source.type.startsWith('image/') ? IMAGE_BYTES_MAX : Infinity
    const bytesMax = Math.min(this.#bytesMax(), ofKind)
    const photoBytesMax = Math.min(bytesMax, FILE_BYTES_MAX)
    if (source.size > photoBytesMax && PHOTO.test(source.type) && !upload.cannotShrink) {
      return void this.#shrink(upload, photoBytesMax)
    }
    if (source.size > bytesMax) {
      Object.assign(view, { state: 'failed', failure: 'too_large', bytesMax })
      return this.#onChange()
    }
    view.state = target ? 'uploading' : 'waiting'
    if (!target) return
    if (target.isEncrypted && !upload.encrypted) return void this.#encrypt(upload)
    const file = upload.encrypted?.upload ?? source
    // `fetch` does not report upload progress.
    const request = new XMLHttpRequest()
    upload.request = request
    request.open('POST', `${target.base}v1/${target.path ?? 'attachments'}?name=${encodeURIComponent(file.name)}`)
    request.setRequestHeader('Authorization', `Bearer ${target.token}`)
    request.setRequestHeader('Idempotency-Key', upload.idempotencyKey)
    request.upload.onprogress = ({ loaded, total }) => {
      view.progress = total ? loaded / total : 0
      this.#onChange()
    }
    request.onloadend = () => {
      if (this.#running.get(key) !== upload || upload.request !== request) return
      this.#handleResponse(upload, request, target)
      this.#onChange()
    }
    request.send(file)
  }

  async #encrypt(upload: ActiveUpload) {
    try {
      upload.encrypted = await (await import('./end-to-end/files.ts')).encryptFile(upload.source)
      this.#start(upload.view.key)
    } catch {
      Object.assign(upload.view, { state: 'failed', failure: 'refused' })
    }
    this.#onChange()
  }

  /** Replaces the selected photo with a smaller one and continues the upload. */
  async #shrink(upload: ActiveUpload, bytesMax: number) {
    const { view, source } = upload
    const isWanted = () => this.#running.get(view.key) === upload
    view.state = 'uploading'
    const shrinker = await import('./shrink-photo.ts').catch(() => null)
    const photo = await shrinker?.shrinkPhoto(source, bytesMax, isWanted)
    if (!isWanted()) return
    if (photo) {
      upload.source = photo
      Object.assign(view, { name: photo.name, bytes: photo.size })
      this.#start(view.key)
    } else if (!shrinker && (!navigator.onLine || ++upload.failedTries < FAILED_TRIES_MAX)) this.#retryLater(upload)
    else {
      upload.cannotShrink = true
      this.#start(view.key)
    }
    this.#onChange()
  }

  #retryLater(upload: ActiveUpload, retryAfter_ms?: number) {
    Object.assign(upload.view, { state: 'waiting', progress: 0, isLimited: retryAfter_ms !== undefined })
    upload.retry = setTimeout(() => this.#start(upload.view.key), retryAfter_ms ?? RETRY_MS)
  }

  #handleResponse(upload: ActiveUpload, request: XMLHttpRequest, { base, session }: UploadTarget) {
    const { view } = upload
    // An HTML page comes from a captive portal, which is temporary, or from a proxy that always rejects the file.
    const isHtml = request.getResponseHeader('Content-Type')?.startsWith('text/html')
    const isRejected = () =>
      request.status === 413 ||
      (request.status >= 400 && request.status < 500 && ++upload.failedTries >= FAILED_TRIES_MAX)
    const status = isHtml && !isRejected() ? 0 : request.status
    upload.request = null
    if (status === 200) {
      const stored = JSON.parse(request.responseText) as WireFile
      const { encrypted, source } = upload
      const file = encrypted
        ? { ...stored, name: source.name, type: source.type, bytes: source.size, key: encrypted.key }
        : stored
      upload.uploaded = { file, session, at: Date.now() }
      Object.assign(view, { state: 'done', progress: 1, file: fileInfo(base, file) })
      // The visitor may have signed in during the upload.
      if (session) this.#start(view.key)
    } else if (status === 429) {
      this.#retryLater(upload, retryDelayMs(request.responseText))
    } else if (status === 0 || status === 409 || (status >= 500 && !FAILURES[status])) {
      this.#retryLater(upload)
    } else {
      Object.assign(view, { state: 'failed', failure: FAILURES[status] ?? 'refused' })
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
