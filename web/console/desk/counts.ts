// The sidebar's counts: conversations by state, team and saved view, and online visitors. They are polled unless the
// node pushes them.

import type { SiteApi } from '../../api/site-api.ts'
import type { CountsView, InboxPage } from '../../api/types.ts'
import { reuseUnchanged } from '../../protocol/reuse.ts'
import { MAX_AGE_MS, PUSH_TIMEOUT_MS, pollInterval, reloadInterval } from './poll-interval.ts'
import { isCounted, isSearch, queryOf, type SavedView } from './views.ts'

/** A `partial` count is a lower bound. A `stale` count is the last known one, because the latest request failed. */
export type Accuracy = 'exact' | 'partial' | 'stale'

export interface Count {
  value: number
  accuracy: Accuracy
}

export interface CountsState {
  /** Null until the first response. */
  site: CountsView | null
  siteAccuracy: Accuracy
  /** The saved views that can be counted, by name. */
  saved: Readonly<Record<string, Count>>
  /** The visitors who have a page open. Null until the first response. */
  onlineVisitors: Count | null
}

export const NO_COUNTS: CountsState = { site: null, siteAccuracy: 'exact', saved: {}, onlineVisitors: null }

/** Changes trigger a refresh, but polling is still needed because conversations become at risk as time passes. */
const POLL_MS = 15_000
const POLL_MS_MIN = 4000
/** The minimum delay between a change and its refresh. The refresh accepts a cached response of up to that age. */
const DELAY_MS = 300
/** Counting takes one request for each saved view. */
const SAVED_MAX = 20
const SAVED_EVERY_MS = 30_000

export class Counts {
  #api: SiteApi
  #onChange: (viewCounts: CountsState) => void
  #state = NO_COUNTS
  #views: readonly SavedView[] = []
  #refreshedAt = 0
  #changedAt = Number.NEGATIVE_INFINITY
  #pushedAt = Number.NEGATIVE_INFINITY
  #savedAt = 0
  #dueAt = Number.POSITIVE_INFINITY
  #timer: ReturnType<typeof setTimeout> | undefined
  #isStopped = false
  /** Whether the socket is not pushing inbox changes, so that the counts must be polled more often. */
  isPollingOnly = true
  /** The number of the site's agents. */
  agentCount = 0
  #requestId = 0
  /** The request whose counts are shown. Responses can arrive out of order. */
  #shownId = 0

  constructor(api: SiteApi, onChange: (viewCounts: CountsState) => void) {
    this.#api = api
    this.#onChange = onChange
    void this.#refresh()
  }

  stop(): void {
    this.#isStopped = true
    clearTimeout(this.#timer)
  }

  setViews(views: readonly SavedView[]): void {
    this.#views = views
    this.#savedAt = 0
    void this.#countSaved().then(saved => this.#update({ saved }))
  }

  /** Shows the counts that the node has pushed. Null means that it has none, or that the socket is disconnected. */
  applyPush(site: CountsView | null): void {
    this.#pushedAt = site ? Date.now() : Number.NEGATIVE_INFINITY
    if (site) this.#show(++this.#requestId, site)
    this.refreshSoon()
  }

  /** Schedules a refresh. Later calls never postpone it, so a steady stream of changes cannot freeze the counts. */
  refreshSoon(): void {
    this.#changedAt = Date.now()
    this.#schedule(Math.max(DELAY_MS, this.#refreshedAt + POLL_MS_MIN - Date.now()))
  }

  /** Unless the counts are pushed, shows the result of the agent's own action without the usual pause. */
  refreshAfterOwnChange(): void {
    this.#changedAt = Date.now()
    this.#dueAt = Number.POSITIVE_INFINITY
    this.#schedule(DELAY_MS)
  }

  /** Keeps a refresh that is due earlier. */
  #schedule(wait_ms: number) {
    if (Date.now() + wait_ms >= this.#dueAt) return
    clearTimeout(this.#timer)
    this.#dueAt = Date.now() + wait_ms
    if (!this.#isStopped) this.#timer = setTimeout(() => void this.#refresh(), wait_ms)
  }

  async #refresh() {
    this.#refreshedAt = Date.now()
    this.#dueAt = Number.POSITIVE_INFINITY
    if (Date.now() - this.#pushedAt >= PUSH_TIMEOUT_MS) await this.#load()
    this.#update({ saved: await this.#countSaved() })
    this.#schedule(pollInterval(this.isPollingOnly || this.#state.siteAccuracy !== 'exact' ? POLL_MS_MIN : POLL_MS))
  }

  async #load() {
    const requestId = ++this.#requestId
    // The response must be newer than the last change. A change that is too recent for that gets another refresh.
    const quiet_ms = Date.now() - this.#changedAt
    if (quiet_ms < DELAY_MS) this.#schedule(POLL_MS_MIN)
    const path = `inbox/counts?summary=true&max_age_ms=${Math.min(MAX_AGE_MS, Math.max(DELAY_MS, quiet_ms))}`
    const site = await this.#api.get<CountsView>(path).catch(() => null)
    this.#show(requestId, site)
  }

  #show(requestId: number, site: CountsView | null) {
    if (requestId < this.#shownId) return
    this.#shownId = requestId
    const siteAccuracy = !site ? 'stale' : site.partial ? 'partial' : 'exact'
    // Saved views are counted less often, but the start and the end of an outage affect them too.
    if (siteAccuracy !== this.#state.siteAccuracy) this.#savedAt = 0
    const online = site?.online_visitors
    const onlineVisitors = online ? countOf(online.count, online.partial) : markStale(this.#state.onlineVisitors)
    this.#update({ ...(site && { site }), siteAccuracy, onlineVisitors })
  }

  async #countSaved(): Promise<CountsState['saved']> {
    if (Date.now() - this.#savedAt < reloadInterval(SAVED_EVERY_MS, this.agentCount)) return this.#state.saved
    this.#savedAt = Date.now()
    const counted = this.#views.slice(0, SAVED_MAX).map(async ({ name, filters }) => {
      if (isSearch(filters) || !isCounted(filters)) return []
      const page = await this.#api.get<InboxPage>(`inbox?limit=1&${queryOf(filters)}`).catch(() => null)
      const count = page ? countOf(page.total, page.partial) : markStale(this.#state.saved[name])
      return count ? [[name, count] as const] : []
    })
    return Object.fromEntries((await Promise.all(counted)).flat())
  }

  #update(part: Partial<CountsState>) {
    const viewCounts = reuseUnchanged(this.#state, { ...this.#state, ...part })
    if (viewCounts === this.#state || this.#isStopped) return
    this.#state = viewCounts
    this.#onChange(viewCounts)
  }
}

const countOf = (value: number | null, isPartial: boolean): Count | null =>
  value === null ? null : { value, accuracy: isPartial ? 'partial' : 'exact' }

const markStale = (count: Count | null | undefined): Count | null => (count ? { ...count, accuracy: 'stale' } : null)

/** One number of the site's counts, with their accuracy. Until they have loaded, `fallback` is used. */
export function siteCount(
  { site, siteAccuracy }: CountsState,
  read: (site: CountsView) => number | undefined,
  fallback?: number,
): Count | null {
  return site ? { value: read(site) ?? 0, accuracy: siteAccuracy } : countOf(fallback ?? null, false)
}
