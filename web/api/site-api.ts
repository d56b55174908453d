// A client for the site API. It authenticates as an agent and fails over between nodes.
import { ApiError, type ProblemBody, requestAnyNode } from '../protocol/api.ts'
import { randomId } from '../protocol/outbox.ts'
import { refuseDotName } from './dot-name.ts'

const BACKOFF_MS = 400
const BACKOFF_MS_MAX = 5000
/** How often a read is retried while the nodes are overloaded. */
const READ_RETRIES_MAX = 5
/** Smaller clock differences are ignored, because the `Date` header has a resolution of one second. */
const SKEW_MS_MIN = 1500

export type Method = 'POST' | 'PUT' | 'DELETE'

export class SiteApi {
  readonly nodes: readonly string[]
  token: string
  /** How far the server's clock is ahead of this one. */
  skewMs = 0
  #onUnauthorized: () => void
  #renewing: Promise<unknown> | null = null
  /** True after `stop()`, for example when the agent signs out. Further requests are rejected. */
  isStopped = false

  constructor(nodes: readonly string[], token: string, onUnauthorized: () => void) {
    this.nodes = nodes
    this.token = token
    this.#onUnauthorized = onUnauthorized
  }

  stop(): void {
    this.isStopped = true
  }

  /** Rejects with `ApiError`. */
  async get<Result>(path: string): Promise<Result> {
    return (await this.#request(path, {})).json()
  }

  /** Returns the resource and its ETag. Pass the ETag to `write`, which sends it as `If-Match`. */
  async getWithEtag<Result>(path: string): Promise<{ value: Result; tag: string | null }> {
    const response = await this.#request(path, {})
    return { value: await response.json(), tag: response.headers.get('ETag') }
  }

  async getFile(path: string): Promise<Blob> {
    return (await this.#request(path, {})).blob()
  }

  /** Sends a write without retrying on errors. `key` makes it idempotent across nodes. A `Blob` is sent unchanged. */
  async write<Result>(method: Method, path: string, body?: unknown, key = randomId(12), tag?: string): Promise<Result> {
    const isFile = body instanceof Blob
    const type = isFile ? body.type || 'application/octet-stream' : 'application/json'
    const response = await this.#request(path, {
      method,
      headers: {
        'Idempotency-Key': key,
        ...(body !== undefined && { 'Content-Type': type }),
        ...(tag !== undefined && { 'If-Match': tag }),
      },
      ...(body !== undefined && { body: isFile ? body : JSON.stringify(body) }),
    })
    return response.status === 204 ? (undefined as Result) : response.json()
  }

  /** A request that stores nothing. It has no idempotency key, so that nodes do not store its response. */
  query(path: string, body: object, method: Method = 'POST'): Promise<Response> {
    const headers = { 'Content-Type': 'application/json' }
    return this.#request(path, { method, headers, body: JSON.stringify(body) })
  }

  /** Retries with the same idempotency key until the write succeeds, fails permanently, or the client is stopped. */
  async writeWithRetry<Result>(method: Method, path: string, body?: unknown, key = randomId(12)): Promise<Result> {
    for (let backoffMs = BACKOFF_MS; ; backoffMs = Math.min(backoffMs * 2, BACKOFF_MS_MAX)) {
      try {
        return await this.write<Result>(method, path, body, key)
      } catch (error) {
        if (!isTemporary(error) || this.isStopped) throw error
        await new Promise(resolve => setTimeout(resolve, backoffMs))
      }
    }
  }

  /** Changing the password revokes all logins, including this one. Later requests use the new token it returns. */
  setPassword(old: string, next: string): Promise<void> {
    const renewing = this.#renew(JSON.stringify({ old, new: next }))
    this.#renewing = renewing.catch(() => {})
    return renewing
  }

  async #renew(body: string) {
    const headers = { 'Content-Type': 'application/json', Authorization: `Bearer ${this.token}` }
    const response = await requestAnyNode(this.nodes, 'me/password', { method: 'PUT', headers, body })
    this.token = (await response.json()).token
  }

  /** Waits for any pending password change, then returns whether `token` has been replaced. */
  async isRenewed(token: string): Promise<boolean> {
    await this.#renewing
    return this.token !== token
  }

  async #request(path: string, init: RequestInit, attempt = 1): Promise<Response> {
    if (this.isStopped) throw new ApiError(0)
    refuseDotName(path)
    const { token } = this
    const headers = { ...init.headers, Authorization: `Bearer ${token}` }
    try {
      const response = await requestAnyNode(this.nodes, path, { ...init, headers, cache: 'no-store' })
      const skewMs = Date.parse(response.headers.get('Date') ?? '') - Date.now()
      this.skewMs = Math.abs(skewMs) > SKEW_MS_MIN ? skewMs : 0
      return response
    } catch (error) {
      if (error instanceof ApiError && error.status === 401) {
        if (await this.isRenewed(token)) return this.#request(path, init)
        if (!this.isStopped) this.#onUnauthorized()
      }
      // A read that had no turn gets a delay of 1 s. Work that is shed entirely, such as a report, gets a longer one.
      const problem: ProblemBody = error instanceof ApiError && !init.method ? await error.problem() : {}
      if (problem.type?.endsWith(':overloaded') && problem.retry_after_ms === 1000 && attempt <= READ_RETRIES_MAX) {
        // The random part keeps consoles from returning together.
        await new Promise(resolve => setTimeout(resolve, 1000 * (attempt + Math.random())))
        return this.#request(path, init, attempt + 1)
      }
      // An earlier request with this idempotency key is still running. Report a temporary error, so that it is retried.
      if (await isInProgress(error)) throw new ApiError(503)
      throw error
    }
  }
}

async function isInProgress(error: unknown): Promise<boolean> {
  if (!(error instanceof ApiError) || error.status !== 409) return false
  return (await error.problem()).type === 'urn:everdesk:problem:in-progress'
}

/** Whether the failed request can be retried later. */
export const isTemporary = (error: unknown) => error instanceof ApiError && error.isTemporary
