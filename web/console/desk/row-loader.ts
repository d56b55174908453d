// Loads the rows of sessions that do not come from an inbox view: online visitors, mentions and search hits.
// Rows are fetched in batches as they become visible.

import type { SiteApi } from '../../api/site-api.ts'
import type { LineView } from '../../protocol/agent-frames.ts'
import { reuseUnchanged } from '../../protocol/reuse.ts'
import { type InboxRow, rowFromView } from './inbox-row.ts'
import { pollInterval } from './poll-interval.ts'

const SESSIONS_MAX = 100
const FRESH_MS = 10_000
const RETRY_MS = 4000

export class RowLoader {
  #api: SiteApi
  #onChange: () => void
  #rows = new Map<string, { row: InboxRow | undefined; at: number }>()
  #wanted = new Set<string>()
  #visible: readonly string[] = []
  #retryTimer: ReturnType<typeof setTimeout> | undefined
  #isFetching = false

  constructor(api: SiteApi, onChange: () => void) {
    this.#api = api
    this.#onChange = onChange
  }

  get(session: string): InboxRow | undefined {
    return this.#rows.get(session)?.row
  }

  /** Loads the rows of these sessions, unless they were loaded recently. */
  setVisible(sessions: readonly string[]): void {
    this.#visible = sessions
    for (const session of sessions) {
      const known = this.#rows.get(session)
      if (!known || Date.now() - known.at > FRESH_MS) this.#wanted.add(session)
    }
    void this.#fetchNext()
  }

  stop(): void {
    this.#wanted.clear()
    this.#visible = []
    clearTimeout(this.#retryTimer)
  }

  async #fetchNext() {
    if (this.#isFetching || !this.#wanted.size) return
    this.#isFetching = true
    // Wait for a microtask, so that rows that become visible together share one request.
    await Promise.resolve()
    const sessions = [...this.#wanted].slice(0, SESSIONS_MAX)
    for (const session of sessions) this.#wanted.delete(session)
    const path = `inbox/lines?sessions=${sessions.join(',')}`
    const response = await this.#api.get<{ lines: LineView[]; partial: boolean }>(path).catch(() => null)
    this.#isFetching = false
    // A row that is missing from a partial response may still exist, so the cached one stays until the retry.
    if (response)
      this.#cacheRows(response.partial ? response.lines.map(({ session }) => session) : sessions, response.lines)
    if (response?.partial) {
      clearTimeout(this.#retryTimer)
      this.#retryTimer = setTimeout(() => this.setVisible(this.#visible), pollInterval(RETRY_MS))
    }
    void this.#fetchNext()
  }

  #cacheRows(sessions: readonly string[], lines: readonly LineView[]) {
    const rows = new Map(lines.map(view => [view.session, rowFromView(view)]))
    const at = Date.now()
    for (const session of sessions) {
      const row = rows.get(session)
      this.#rows.set(session, { row: row && reuseUnchanged(this.get(session), row), at })
    }
    this.#onChange()
  }
}
