// The client for the admin API.
// Invariant: a password or token is sent only to the node that served the page, and to nodes that it listed.
import { DOT_NAME, hasDotName } from '../../api/dot-name.ts'
import type { ProblemBody } from '../../protocol/api.ts'
import type { FallbackNode } from './fallback-nodes.ts'

/** This is longer than a node waits for an unresponsive peer. */
const TIMEOUT_MS = 3000
/** After this delay, a read is also sent to the next node, because the first one may be unresponsive. */
const HEDGE_DELAY_MS = 300
/** The `Date` header has only whole seconds, so smaller clock offsets are ignored. */
const CLOCK_OFFSET_MIN_MS = 3000

/** A node responded with an error. */
export class AdminApiError extends Error {
  readonly status: number
  /** The node's explanation, in English. */
  readonly detail: string
  readonly problem: ProblemBody
  constructor(status: number, detail: string, problem: ProblemBody = {}) {
    super(detail)
    this.problem = problem
    this.status = status
    this.detail = detail
  }
}

/** No node could be reached. */
export class UnreachableError extends Error {}

/** Builds the `Authorization` header for the admin password. */
export const passwordAuthorization = (password: string) => {
  const bytes = new TextEncoder().encode(`admin:${password}`)
  return `Basic ${btoa(String.fromCharCode(...bytes))}`
}
export const tokenAuthorization = (token: string) => `Bearer ${token}`

export interface RequestOptions {
  method?: 'GET' | 'PUT' | 'POST' | 'DELETE'
  body?: unknown
  headers?: Readonly<Record<string, string>>
  /** Overrides the default timeout for slow requests, such as drills. */
  timeout_ms?: number
}

export class AdminClient {
  readonly ownUrl: string
  #authorization: string
  #replacing: Promise<unknown> | null = null
  #fallbackNodes: readonly FallbackNode[] = []
  #base: string
  #clockOffset_ms = 0

  /** `ownUrl` is the base URL of the node that served the page, with a trailing slash. */
  constructor(ownUrl: string, authorization: string) {
    this.ownUrl = ownUrl
    this.#base = ownUrl
    this.#authorization = authorization
  }

  get usesPassword(): boolean {
    return this.#authorization.startsWith('Basic ')
  }

  /** The base URL of the node that responded last. */
  get base(): string {
    return this.#base
  }

  /** Returns the cluster's time, because this computer's clock may be wrong. */
  now(): number {
    return Date.now() + this.#clockOffset_ms
  }

  /** Sets the nodes to try when the current one fails. */
  setFallbackNodes(fallbacks: readonly FallbackNode[]): void {
    this.#fallbackNodes = fallbacks
  }

  /** Tries the node that responded last, then the others. Rejects with `AdminApiError` or `UnreachableError`. */
  async request<Result>(path: string, options: RequestOptions = {}): Promise<Result> {
    const sentAuthorization = this.#authorization
    try {
      return await this.#request(path, options)
    } catch (error) {
      if (!(error instanceof AdminApiError && error.status === 401)) throw error
      await this.#replacing
      if (this.#authorization === sentAuthorization) throw error
      return this.#request(path, options)
    }
  }

  /**
   * Sends a request that invalidates the current credential, and continues with the token in its response. Other
   * requests are retried with that token.
   */
  replaceCredential<Result extends { token: string }>(path: string, options: RequestOptions): Promise<Result> {
    const replacing = this.#request<Result>(path, options).then(result => {
      this.#authorization = tokenAuthorization(result.token)
      return result
    })
    this.#replacing = replacing.catch(() => {})
    return replacing
  }

  async #request<Result>(
    path: string,
    { method = 'GET', body, headers: extraHeaders, timeout_ms = TIMEOUT_MS }: RequestOptions,
  ): Promise<Result> {
    if (hasDotName(path)) throw new AdminApiError(422, DOT_NAME.detail, DOT_NAME)
    const headers: Record<string, string> = { ...extraHeaders, Authorization: this.#authorization }
    if (body !== undefined) headers['Content-Type'] = 'application/json'
    // The key prevents a write from being applied twice when it is retried on another node.
    if (method !== 'GET') headers['Idempotency-Key'] = newIdempotencyKey()
    const others = [this.ownUrl, ...this.#fallbackNodes.flatMap(fallback => (fallback.isPrivate && fallback.url) || [])]
    const fetchFrom = async (base: string) => {
      const init: RequestInit = { method, headers, cache: 'no-store', signal: AbortSignal.timeout(timeout_ms) }
      if (body !== undefined) init.body = JSON.stringify(body)
      const response = await fetch(`${base}admin/v1/${path}`, init)
      // A node that is shutting down returns 503, so the next node is tried.
      if (response.status === 503 && method === 'GET' && path === 'cluster') throw new UnreachableError()
      return { base, response }
    }
    const hedgeDelay_ms = method === 'GET' ? HEDGE_DELAY_MS : timeout_ms
    const first = await firstSuccess([...new Set([this.#base, ...others])], fetchFrom, hedgeDelay_ms)
    if (!first) throw new UnreachableError()
    const { base, response } = first
    this.#base = base
    this.#syncClock(response.headers.get('date'))
    if (!response.ok) throw await errorOf(response)
    return (response.status === 204 ? null : await response.json()) as Result
  }

  /**
   * Sends a raw request to the node that responded last, and also returns error responses. `address` starts with a
   * slash.
   */
  send(address: string, init: RequestInit): Promise<Response> {
    const headers = { ...init.headers, Authorization: this.#authorization }
    return fetch(this.#base + address.slice(1), { ...init, headers, cache: 'no-store' })
  }

  #syncClock(date: string | null) {
    const offset_ms = Date.parse(date ?? '') + 500 - Date.now()
    if (Number.isFinite(offset_ms)) this.#clockOffset_ms = Math.abs(offset_ms) < CLOCK_OFFSET_MIN_MS ? 0 : offset_ms
  }
}

/**
 * Tries each URL in turn, starting the next when one fails or is slow. Returns the first result, or null if all fail.
 */
async function firstSuccess<Result>(
  bases: readonly string[],
  attempt: (base: string) => Promise<Result>,
  hedgeDelay_ms: number,
): Promise<Result | null> {
  const pending: Promise<Result>[] = []
  for (const base of bases) {
    const result = attempt(base)
    pending.push(result)
    const delay = new Promise<null>(done => setTimeout(done, hedgeDelay_ms, null))
    const first = await Promise.race([Promise.any(pending), result.catch(() => null), delay]).catch(() => null)
    if (first) return first
  }
  return Promise.any(pending).catch(() => null)
}

async function errorOf(response: Response): Promise<AdminApiError> {
  const problem = await response.json().catch(() => null)
  return new AdminApiError(response.status, problem?.detail ?? problem?.title ?? '', problem ?? {})
}

/** `randomUUID` is available only over HTTPS and on the loopback address. */
function newIdempotencyKey(): string {
  return Array.from(crypto.getRandomValues(new Uint8Array(16)), byte => byte.toString(16).padStart(2, '0')).join('')
}
