// What the administration knows of its site. Each answer is kept under its path until something is written that changes it.

import { type Account, clearAccount } from '../../api/account.ts'
import type { Override, SiteResponse } from '../../api/schemas.ts'
import { type Method, SiteApi } from '../../api/site-api.ts'
import type { AgentView, Role } from '../../api/types.ts'
import { type Problem, toProblem } from './problem.ts'

/** What a path answered last. Both parts are null until then. */
export interface Resource<Value = unknown> {
  value: Value | null
  problem: Problem | null
  /** Goes back as `If-Match`, so that nobody's change is overwritten. */
  tag: string | null
}

export interface Confirmation {
  title: string
  text?: string
  /** What the button says that does it, and the one that leaves all as it is. */
  go: string
  stay: string
}

/** `agent` is null only for an API key, and the page signs in as an agent. */
type Me = Override<SiteResponse<'Me'>, { agent: AgentView }>

const NOTHING: Resource = { value: null, problem: null, tag: null }

export class Site {
  readonly api: SiteApi
  readonly account: Account
  readonly onLogout: (isForced: boolean) => void
  me: AgentView | null = null
  /** What is open and not saved yet. */
  readonly unsaved = new Set<symbol>()
  /** Saves the open section's form, if it has one that setup should not skip. Resolves to whether that worked. */
  saveOpenForm: (() => Promise<boolean>) | null = null
  #resources = new Map<string, Resource>()
  #listeners = new Map<string, Set<() => void>>()
  #confirmHandler: ((question: Confirmation) => Promise<boolean>) | undefined

  /** `isForced`: the server ended the login, not the user. */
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
    this.onLogout(false)
  }

  getCached<Value>(path: string): Resource<Value> {
    return (this.#resources.get(path) ?? NOTHING) as Resource<Value>
  }

  subscribe(path: string, listener: () => void): () => void {
    const listeners = this.#listeners.get(path) ?? new Set()
    this.#listeners.set(path, listeners.add(listener))
    return () => void listeners.delete(listener)
  }

  async load(path: string): Promise<void> {
    try {
      const { value, tag } = await this.#fetch(path)
      this.#cacheResource(path, { value, tag, problem: null })
    } catch (error) {
      this.#cacheResource(path, { ...this.getCached(path), problem: await toProblem(error) })
    }
  }

  /** Writes, and then reads again what the change concerns: paths without their queries. Rejects with `ApiError`. */
  async write<Answer>(method: Method, path: string, body?: unknown, more: WriteOptions = {}): Promise<Answer> {
    const answer = await this.api.write<Answer>(method, path, body, undefined, more.tag ?? undefined)
    await this.refresh(more.changes ?? [path.split('/')[0] ?? ''])
    return answer
  }

  async refresh(paths: readonly string[]): Promise<void> {
    const changed = [...this.#resources.keys()].filter(path => paths.includes(path.split('?')[0] ?? ''))
    const isSeen = (path: string) => (this.#listeners.get(path)?.size ?? 0) > 0
    for (const path of changed) if (!isSeen(path)) this.#resources.delete(path)
    await Promise.all(changed.filter(isSeen).map(path => this.load(path)))
  }

  /** Whoever draws the questions says so here. */
  setConfirmHandler(ask: (question: Confirmation) => Promise<boolean>): void {
    this.#confirmHandler = ask
  }

  confirm(question: Confirmation): Promise<boolean> {
    return this.#confirmHandler?.(question) ?? Promise.resolve(true)
  }

  #cacheResource(path: string, known: Resource) {
    this.#resources.set(path, known)
    for (const listener of this.#listeners.get(path) ?? []) listener()
  }

  /** Lists of people come page by page, and are wanted whole. */
  async #fetch(path: string): Promise<{ value: unknown; tag: string | null }> {
    if (path !== 'agents') return this.api.getWithEtag(path)
    const agents: AgentView[] = []
    for (let next: string | null = ''; next !== null; ) {
      const page: { agents: AgentView[]; next: string | null } = await this.api.get(
        `agents?limit=1000${next && `&after=${next}`}`,
      )
      agents.push(...page.agents)
      next = page.next ?? null
    }
    return { value: { agents }, tag: null }
  }
}

export interface WriteOptions {
  /** Of what was read: somebody else's change in between is refused, not lost. */
  tag?: string | null
  changes?: readonly string[]
}
