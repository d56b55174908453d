// How many conversations wait, are open or laid aside, by team and saved view, and how many visitors are on the site.

import type { SiteResponse } from '../../api/schemas.ts'
import type { SiteApi } from '../../api/site-api.ts'
import type { CountsView, InboxPage } from '../../api/types.ts'
import { reuseUnchanged } from '../../protocol/reuse.ts'
import { pollInterval } from './poll-interval.ts'
import { isCounted, isSearch, queryOf, type SavedView } from './views.ts'

export interface CountsState {
  /** Null: not known yet. */
  site: CountsView | null
  /** By the names of saved views, as far as they can be counted. */
  saved: Readonly<Record<string, number>>
  /** Visitors with a page open; null: not known. */
  onSite: number | null
}

/** Changes trigger a count, but conversations become at risk without one. */
const LOOK_EVERY_MS = 15_000
const LOOK_EVERY_MS_MIN = 4000
/** Each saved view is a request. */
const SAVED_MAX = 20
const SAVED_EVERY_MS = 30_000

export class Counts {
  #api: SiteApi
  #onChange: (figures: CountsState) => void
  #figures: CountsState = { site: null, saved: {}, onSite: null }
  #views: readonly SavedView[] = []
  #lookedAt = 0
  #savedAt = 0
  #timer: ReturnType<typeof setTimeout> | undefined
  #isStopped = false
  /** Nobody tells of changes. */
  isBlind = true

  constructor(api: SiteApi, onChange: (figures: CountsState) => void) {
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

  /** Something changed: it is counted again soon, however often that is said. */
  refreshSoon(): void {
    this.#schedule(Math.max(300, this.#lookedAt + LOOK_EVERY_MS_MIN - Date.now()))
  }

  #schedule(wait_ms: number) {
    clearTimeout(this.#timer)
    if (!this.#isStopped) this.#timer = setTimeout(() => void this.#refresh(), wait_ms)
  }

  async #refresh() {
    this.#lookedAt = Date.now()
    const [site, saved, online] = await Promise.all([
      this.#api.get<CountsView>('inbox/counts').catch(() => null),
      this.#countSaved(),
      this.#api.get<SiteResponse<'OnlineView'>>('visitors/online?limit=1').catch(() => null),
    ])
    // Figures without a part of the site would fall, and rise again a moment later.
    const isWhole = site && !(site.partial && this.#figures.site)
    this.#update({ ...(isWhole && { site }), saved, ...(online && { onSite: online.count }) })
    this.#schedule(pollInterval(this.isBlind || site?.partial ? LOOK_EVERY_MS_MIN : LOOK_EVERY_MS))
  }

  async #countSaved(): Promise<CountsState['saved']> {
    if (Date.now() - this.#savedAt < SAVED_EVERY_MS) return this.#figures.saved
    this.#savedAt = Date.now()
    const counted = this.#views.slice(0, SAVED_MAX).map(async ({ name, filters }) => {
      if (isSearch(filters) || !isCounted(filters)) return []
      const page = await this.#api.get<InboxPage>(`inbox?limit=1&${queryOf(filters)}`).catch(() => null)
      const count = page && !page.partial ? page.total : this.#figures.saved[name]
      return count == null ? [] : [[name, count] as const]
    })
    return Object.fromEntries((await Promise.all(counted)).flat())
  }

  #update(part: Partial<CountsState>) {
    const figures = reuseUnchanged(this.#figures, { ...this.#figures, ...part })
    if (figures === this.#figures || this.#isStopped) return
    this.#figures = figures
    this.#onChange(figures)
  }
}
