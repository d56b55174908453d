// The admin pages' cache of site data. Each response is cached by path until a write invalidates it.

import { type Account, clearAccount } from '../../api/account.ts'
import type { Override, SiteResponse } from '../../api/schemas.ts'
import { type Method, SiteApi } from '../../api/site-api.ts'
import { accountKey, deleteDrafts } from '../../api/stored-drafts.ts'
import type { AgentView, Role } from '../../api/types.ts'
import { openStore } from '../../protocol/store.ts'
import { type Problem, toProblem } from './problem.ts'

/** The latest response for a path. All fields are null until the first request finishes. */
export interface Resource<Value = unknown> {
  value: Value | null
  problem: Problem | null
  /** Sent back as `If-Match`, so that a concurrent change is not overwritten. */
  etag: string | null
}

export interface Confirmation {
  title: string
  text?: string
  confirmLabel: string
  cancelLabel: string
}

/** `agent` is null only for an API key, and the page signs in as an agent. */
type Me = Override<SiteResponse<'Me'>, { agent: AgentView }>

const EMPTY_RESOURCE: Resource = { value: null, problem: null, etag: null }

export class Site {
  readonly api: SiteApi
  readonly account: Account
  readonly onLogout: (isForced: boolean) => void
  me: AgentView | null = null
  /** One symbol for each open form that has unsaved changes. */
  readonly unsaved = new Set<symbol>()
  /** Set by a form with unsaved changes, so that onboarding can save it first. Resolves to true on success. */
  saveOpenForm: (() => Promise<boolean>) | null = null
  #resources = new Map<string, Resource>()
  #listeners = new Map<string, Set<() => void>>()
  #confirmHandler: ((question: Confirmation) => Promise<boolean>) | undefined

  /** `isForced` is true if the server, not the user, ended the login. */
  constructor(account: Account, nodes: readonly string[], onLogout: (isForced: boolean) => void) {
    this.account = account
    this.onLogout = isForced => {
      this.api.stop()
      clearAccount(account.token)
      onLogout(isForced)
    }
    this.api = new SiteApi(nodes, account.token, () => this.onLogout(true))
  }

  get role(): Role {
    return this.me?.role ?? 'viewer'
  }

  /** Rejects with `ApiError`. */
  async start(): Promise<void> {
    this.me = (await this.api.get<Me>('me')).agent
  }

  async logout(): Promise<void> {
    await this.api.write('DELETE', 'me/logins/current').catch(() => {})
    await deleteDrafts(await openStore(), accountKey(this.account))
    this.onLogout(false)
  }

  getCached<Value>(path: string): Resource<Value> {
    return (this.#resources.get(path) ?? EMPTY_RESOURCE) as Resource<Value>
  }

  subscribe(path: string, listener: () => void): () => void {
    const listeners = this.#listeners.get(path) ?? new Set()
    this.#listeners.set(path, listeners.add(listener))
    return () => void listeners.delete(listener)
  }

  async load(path: string): Promise<void> {
    try {
      const { value, tag } = await this.#fetch(path)
      this.#cacheResource(path, { value, etag: tag, problem: null })
    } catch (error) {
      this.#cacheResource(path, { ...this.getCached(path), problem: await toProblem(error) })
    }
  }

  /** Sends a write, then reloads the paths that it changes. Rejects with `ApiError`. */
  async write<Result>(method: Method, path: string, body?: unknown, options: WriteOptions = {}): Promise<Result> {
    const result = await this.api.write<Result>(method, path, body, undefined, options.etag ?? undefined)
    await this.refresh(options.changes ?? [path.split('/')[0] ?? ''])
    return result
  }

  async refresh(paths: readonly string[]): Promise<void> {
    const changed = [...this.#resources.keys()].filter(path => paths.includes(path.split('?')[0] ?? ''))
    const hasListeners = (path: string) => (this.#listeners.get(path)?.size ?? 0) > 0
    for (const path of changed) if (!hasListeners(path)) this.#resources.delete(path)
    await Promise.all(changed.filter(hasListeners).map(path => this.load(path)))
  }

  /** Registers the function that shows confirmation dialogs. */
  setConfirmHandler(handler: (question: Confirmation) => Promise<boolean>): void {
    this.#confirmHandler = handler
  }

  confirm(question: Confirmation): Promise<boolean> {
    return this.#confirmHandler?.(question) ?? Promise.resolve(true)
  }

  #cacheResource(path: string, resource: Resource) {
    this.#resources.set(path, resource)
    for (const listener of this.#listeners.get(path) ?? []) listener()
  }

  /** The list of agents is paginated, so this fetches all of its pages. */
  async #fetch(path: string): Promise<{ value: unknown; tag: string | null }> {
    if (path.split('?')[0] !== 'agents') return this.api.getWithEtag(path)
    const agents: AgentView[] = []
    for (let next: string | null = ''; next !== null; ) {
      const page: { agents: AgentView[]; next: string | null } = await this.api.get(
        `${path}${path.includes('?') ? '&' : '?'}limit=1000${next && `&after=${next}`}`,
      )
      agents.push(...page.agents)
      next = page.next ?? null
    }
    return { value: { agents }, tag: null }
  }
}

export interface WriteOptions {
  /** The ETag of the value that was read. The server rejects the write if someone has changed the value since. */
  etag?: string | null
  /** The paths to reload, without query strings. Default: the first segment of the written path. */
  changes?: readonly string[]
}
