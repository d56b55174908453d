// Loads which of the visible rows' visitors have a page open.
// Invariant: a request is made only if a visible row has not been checked for `POLL_MS`, by this or by its pane.

import type { SiteApi } from '../../api/site-api.ts'
import type { OnlineView } from '../../api/types.ts'
import { Observable } from '../../protocol/observable.ts'
import { reuseUnchanged } from '../../protocol/reuse.ts'
import type { Parts } from './pane.ts'

const POLL_MS = 10_000
/** Debounces the request, because scrolling changes the rows many times a second. */
const SETTLE_MS = 300
/** The limit of the API. */
const SESSIONS_MAX = 100

export class OnlineVisitors extends Observable<readonly string[]> {
  readonly #api: Pick<SiteApi, 'get'>
  readonly #checks = new Map<string, { at: number; isOnline: boolean }>()
  readonly #added = new WeakSet<object>()
  #visible: readonly string[] = []
  #state: readonly string[] = []
  #timer: ReturnType<typeof setTimeout> | undefined

  constructor(api: Pick<SiteApi, 'get'>) {
    super()
    this.#api = api
  }

  /** The visible sessions whose visitor is online. */
  get state(): readonly string[] {
    return this.#state
  }

  /** Reports the rows that the list shows. */
  setVisible(sessions: readonly string[]): void {
    this.#visible = [...new Set(sessions)].slice(0, SESSIONS_MAX).sort()
    this.#changed()
  }

  /** Stores the presence that a conversation's pane has loaded. Each response counts only once. */
  add(session: string, presence: Parts['presence']): void {
    if (!presence || presence.partial || this.#added.has(presence)) return
    this.#added.add(presence)
    this.#checks.set(session, { at: Date.now(), isOnline: presence.visitors.some(each => each.session === session) })
    this.#changed()
  }

  #changed() {
    const now = Date.now()
    for (const [session, { at }] of this.#checks)
      if (now - at > POLL_MS && !this.#visible.includes(session)) this.#checks.delete(session)
    const online = this.#visible.filter(session => this.#checks.get(session)?.isOnline)
    this.#state = reuseUnchanged(this.#state, online)
    this.notify(() => this.#state)
    clearTimeout(this.#timer)
    if (this.#visible.length === 0) return
    const oldest = Math.min(...this.#visible.map(session => this.#checks.get(session)?.at ?? Number.NEGATIVE_INFINITY))
    this.#timer = setTimeout(() => void this.#load(), Math.max(SETTLE_MS, oldest + POLL_MS - now))
  }

  /** It checks all visible rows, so that they are due together again. After a failure, they keep their values. */
  async #load() {
    const sessions = this.#visible
    const at = Date.now()
    for (const session of sessions) this.#checks.set(session, { isOnline: false, ...this.#checks.get(session), at })
    const path = `visitors/online?sessions=${sessions.join()}`
    const page = document.hidden ? null : await this.#api.get<{ visitors: OnlineView[] }>(path).catch(() => null)
    for (const session of sessions) {
      const check = this.#checks.get(session)
      if (page && check?.at === at) check.isOnline = page.visitors.some(each => each.session === session)
    }
    this.#changed()
  }
}
