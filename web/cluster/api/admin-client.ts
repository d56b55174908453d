// The way to the operators' API. Invariant: a password or token goes only to the node that served the page, and to nodes that
// this one named.
import type { ProblemBody } from '../../protocol/api.ts'
import type { FallbackNode } from './fallback-nodes.ts'

/** Longer than a node waits for another one that hangs. */
const ANSWER_WITHIN_MS = 3000
/** What is only read is asked of the next node, too, when one takes this long: it may hang. */
const NEXT_AFTER_MS = 300
/** The header that tells the time has whole seconds: less is not worth a correction. */
const CLOCK_OFF_MIN_MS = 3000

/** A node answered, and the answer is no. */
export class AdminApiError extends Error {
  readonly status: number
  /** What the node says, in English. */
  readonly detail: string
  readonly problem: ProblemBody
  constructor(status: number, detail: string, problem: ProblemBody = {}) {
    super(detail)
    this.problem = problem
    this.status = status
    this.detail = detail
  }
}

/** No node could be asked. */
export class UnreachableError extends Error {}

/** The header that says who asks. */
export const passwordAuthorization = (password: string) => {
  const bytes = new TextEncoder().encode(`admin:${password}`)
  return `Basic ${btoa(String.fromCharCode(...bytes))}`
}
export const tokenAuthorization = (token: string) => `Bearer ${token}`

export interface RequestOptions {
  method?: 'GET' | 'PUT' | 'POST' | 'DELETE'
  body?: unknown
  headers?: Readonly<Record<string, string>>
  /** For what takes its time, such as drills. */
  within_ms?: number
}

export class AdminClient {
  readonly own: string
  #authorization: string
  #replacing: Promise<unknown> | null = null
  #fallbackNodes: readonly FallbackNode[] = []
  #base: string
  #clockOff_ms = 0

  /** `own`: where the page came from, with a slash at the end. */
  constructor(own: string, authorization: string) {
    this.own = own
    this.#base = own
    this.#authorization = authorization
  }

  get usesPassword(): boolean {
    return this.#authorization.startsWith('Basic ')
  }

  /** Where the last answer came from. */
  get base(): string {
    return this.#base
  }

  /** The nodes' time: this computer's clock may be off. */
  now(): number {
    return Date.now() + this.#clockOff_ms
  }

  /** Other ways, for when this one ends. */
  setFallbackNodes(doors: readonly FallbackNode[]): void {
    this.#fallbackNodes = doors
  }

  /** Asks the node that answered last, and then the others. Rejects with `AdminApiError` or `UnreachableError`. */
  async request<Answer>(path: string, options: RequestOptions = {}): Promise<Answer> {
    const used = this.#authorization
    try {
      return await this.#request(path, options)
    } catch (error) {
      if (!(error instanceof AdminApiError && error.status === 401)) throw error
      await this.#replacing
      if (this.#authorization === used) throw error
      return this.#request(path, options)
    }
  }

  /** Sends a request that ends the current credential, and continues with the token in its response. Other requests are retried with it. */
  replaceCredential<Answer extends { token: string }>(path: string, options: RequestOptions): Promise<Answer> {
    const replacing = this.#request<Answer>(path, options).then(answer => {
      this.#authorization = tokenAuthorization(answer.token)
      return answer
    })
    this.#replacing = replacing.catch(() => {})
    return replacing
  }

  async #request<Answer>(
    path: string,
    { method = 'GET', body, headers: more, within_ms = ANSWER_WITHIN_MS }: RequestOptions,
  ): Promise<Answer> {
    const headers: Record<string, string> = { ...more, Authorization: this.#authorization }
    if (body !== undefined) headers['Content-Type'] = 'application/json'
    // Another node that is asked to do the same does it once.
    if (method !== 'GET') headers['Idempotency-Key'] = newIdempotencyKey()
    const others = [this.own, ...this.#fallbackNodes.flatMap(door => (door.isPrivate && door.url) || [])]
    const fetchFrom = async (base: string) => {
      const init: RequestInit = { method, headers, cache: 'no-store', signal: AbortSignal.timeout(within_ms) }
      if (body !== undefined) init.body = JSON.stringify(body)
      const answer = await fetch(`${base}admin/v1/${path}`, init)
      // A node that is stopping sends everybody elsewhere.
      if (answer.status === 503 && method === 'GET' && path === 'cluster') throw new UnreachableError()
      return { base, answer }
    }
    const patience_ms = method === 'GET' ? NEXT_AFTER_MS : within_ms
    const first = await firstSuccess([...new Set([this.#base, ...others])], fetchFrom, patience_ms)
    if (!first) throw new UnreachableError()
    const { base, answer } = first
    this.#base = base
    this.#syncClock(answer.headers.get('date'))
    if (!answer.ok) throw await errorOf(answer)
    return (answer.status === 204 ? null : await answer.json()) as Answer
  }

  /** What the node answers that answered last, also a refusal. `address` begins with a slash. */
  send(address: string, init: RequestInit): Promise<Response> {
    const headers = { ...init.headers, Authorization: this.#authorization }
    return fetch(this.#base + address.slice(1), { ...init, headers, cache: 'no-store' })
  }

  #syncClock(date: string | null) {
    const off_ms = Date.parse(date ?? '') + 500 - Date.now()
    if (Number.isFinite(off_ms)) this.#clockOff_ms = Math.abs(off_ms) < CLOCK_OFF_MIN_MS ? 0 : off_ms
  }
}

/** Asks one after the other, the next when one fails or takes long. The first answer counts; null: nobody has one. */
async function firstSuccess<Answer>(
  bases: readonly string[],
  ask: (base: string) => Promise<Answer>,
  patience_ms: number,
): Promise<Answer | null> {
  const asked: Promise<Answer>[] = []
  for (const base of bases) {
    const answer = ask(base)
    asked.push(answer)
    const late = new Promise<null>(done => setTimeout(done, patience_ms, null))
    const first = await Promise.race([Promise.any(asked), answer.catch(() => null), late]).catch(() => null)
    if (first) return first
  }
  return Promise.any(asked).catch(() => null)
}

async function errorOf(answer: Response): Promise<AdminApiError> {
  const problem = await answer.json().catch(() => null)
  return new AdminApiError(answer.status, problem?.detail ?? problem?.title ?? '', problem ?? {})
}

/** `randomUUID` is there only over HTTPS and on the loopback address. */
function newIdempotencyKey(): string {
  return Array.from(crypto.getRandomValues(new Uint8Array(16)), byte => byte.toString(16).padStart(2, '0')).join('')
}
