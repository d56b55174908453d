// The conversations of one view, as the inbox API lists them.
// Invariant: the loaded rows are a prefix of the view in its sort order, without gaps. Pushed changes move, add and
// remove rows, and a reload repairs missed changes.

import type { SiteApi } from '../../api/site-api.ts'
import type { InboxPage } from '../../api/types.ts'
import { reuseUnchanged } from '../../protocol/reuse.ts'
import { type InboxRow, mergeRows, rowFromView } from './inbox-row.ts'
import { compareBy, type Filters, matchesFilters, type Order, queryOf } from './views.ts'

/** A little more than a screenful. */
const PAGE_MIN = 30
const PAGE_MAX = 200

interface RowUpdate {
  row: InboxRow
  isOwn: boolean
}

export class Inbox {
  readonly filters: Filters
  rows: readonly InboxRow[] = []
  /** The number of rows in the view, or null if the server does not count them. */
  total: number | null = null
  isLoaded = false
  hasFailed = false
  /** A shard did not respond, so its rows are missing or out of date. */
  isPartial = false
  #api: SiteApi
  #order: Order
  #onChange: () => void
  #bySession = new Map<string, InboxRow>()
  #next: string | null = null
  /** The last row of the last page, as it was when it loaded. The next page starts after it. */
  #lastLoaded: InboxRow | undefined
  #wantedCount = PAGE_MIN / 2
  #pageSize: number
  #isOutdated = false
  #loading: Promise<void> | null = null
  /** The updates that arrived during the current request. They are applied again, because the response may be older. */
  #updatesDuringLoad: (RowUpdate | { removed: string })[] = []

  constructor(api: SiteApi, filters: Filters, order: Order, onChange: () => void, pageSize = PAGE_MIN) {
    this.#pageSize = pageSize
    this.#api = api
    this.filters = filters
    this.#order = order
    this.#onChange = onChange
  }

  get hasMore(): boolean {
    return this.#next !== null
  }

  get isLoading(): boolean {
    return this.#loading !== null
  }

  get(session: string): InboxRow | undefined {
    return this.#bySession.get(session)
  }

  /** Sets how many rows, counted from the first, must be loaded. Scrolling past the first page also preloads one. */
  setVisibleCount(count: number): void {
    this.#wantedCount = count > this.#pageSize ? count + this.#pageSize : Math.max(count, PAGE_MIN / 2)
    if (this.isLoaded && this.#lacksRows) void this.#startLoading()
  }

  get #lacksRows() {
    return this.hasMore && this.rows.length < this.#wantedCount
  }

  /** Reloads the visible rows and those before them. */
  load(): Promise<void> {
    this.#isOutdated = true
    return this.#startLoading()
  }

  /** Applies a change to any conversation of the site. `isOwn`: the change is local, and was not pushed by a node. */
  applyChange(row: InboxRow, isOwn = false): void {
    // Rows do not say why they are snoozed, so only the server can add one to this list.
    if (this.filters.waiting_for_customer && row.state === 'snoozed' && !this.get(row.session)) return void this.load()
    if (this.#loading) this.#updatesDuringLoad.push({ row, isOwn })
    if (!this.#put({ row, isOwn })) return
    this.#onChange()
    if (this.#lacksRows) void this.#startLoading()
  }

  /** Whether only a reload can tell if this changed row belongs in the list. Rows do not name their mailbox. */
  mayLack(row: InboxRow): boolean {
    const known = this.get(row.session)
    const matches = matchesFilters(this.filters, row)
    if (!this.#mayListEarlier(row)) return Boolean(this.filters.mailbox) && !known && matches
    return Boolean(known && !known.earlier) || (matches && row.state === 'closed')
  }

  /** Resolved and Ratings show each session's newest conversation that matches, which need not be its last one. */
  get #includesEarlier(): boolean {
    const { state, rating_min, rating_max } = this.filters
    return state ? state === 'closed' : Boolean(rating_min ?? rating_max)
  }

  /** A changed row describes its session's last conversation, so it says nothing about the earlier ones. */
  #mayListEarlier(row: InboxRow): boolean {
    const known = this.get(row.session)
    const hasReturned = (row.conversation ?? 1) > 1 && row.conversation !== known?.conversation
    return this.#includesEarlier && (hasReturned || Boolean(known?.earlier))
  }

  /** Handles a session whose last conversation has left this list. Returns whether an earlier one may replace it. */
  moveOut(session: string): boolean {
    const known = this.get(session)
    if (known?.earlier) return false
    this.remove(session)
    return known !== undefined && this.#includesEarlier
  }

  /** Removes a session that no longer belongs in this list. */
  remove(session: string): void {
    if (this.#loading) this.#updatesDuringLoad.push({ removed: session })
    if (!this.#delete(session)) return
    this.#onChange()
    if (this.#lacksRows) void this.#startLoading()
  }

  /** Returns whether the list had the session. */
  #delete(session: string): boolean {
    const known = this.#bySession.get(session)
    if (!known) return false
    this.#bySession.delete(session)
    this.rows = this.rows.filter(each => each !== known)
    if (this.total !== null) this.total--
    return true
  }

  #startLoading(): Promise<void> {
    this.#loading ??= this.#loadAll().finally(() => {
      this.#loading = null
    })
    return this.#loading
  }

  async #loadAll() {
    while (this.#isOutdated || this.#lacksRows) {
      const isReload = this.#isOutdated
      this.#isOutdated = false
      this.#updatesDuringLoad = []
      try {
        if (isReload) await this.#reload()
        else this.#append(await this.#fetchPage(this.#next, this.#wantedCount - this.rows.length))
        this.hasFailed = false
      } catch {
        this.hasFailed = true
      }
      for (const update of this.#updatesDuringLoad) {
        if ('removed' in update) this.#delete(update.removed)
        else this.#put(update)
      }
      this.#onChange()
      if (this.hasFailed) return
    }
  }

  async #reload() {
    const found: InboxRow[] = []
    let next: string | null = null
    let isPartial = false
    let total: number | null
    do {
      const page = await this.#fetchPage(next, this.#wantedCount - found.length)
      found.push(...rowsOf(page))
      isPartial ||= page.partial
      ;({ next, total } = page)
    } while (next !== null && found.length < this.#wantedCount)
    const sessions = new Set(found.map(({ session }) => session))
    const missed = isPartial ? this.rows.filter(({ session }) => !sessions.has(session)) : []
    const before = this.#bySession
    this.#bySession = new Map()
    this.#next = next
    this.#lastLoaded = found.at(-1)
    this.total = total === null ? null : total + missed.length
    this.isPartial = isPartial
    this.isLoaded = true
    this.#add([...found, ...missed], before)
  }

  #append(page: InboxPage) {
    const { next, total, partial } = page
    const found = rowsOf(page)
    this.#next = next
    this.#lastLoaded = found.at(-1) ?? this.#lastLoaded
    this.total = total
    this.isPartial ||= partial
    const [last, first] = [this.rows.at(-1), found[0]]
    const isAfterLast = !last || !first || compareBy(this.#order)(last, first) < 0
    if (!isAfterLast || found.some(({ session }) => this.#bySession.has(session)))
      return this.#add(found, this.#bySession)
    // Appending avoids sorting thousands of rows again for each page.
    for (const row of found) this.#bySession.set(row.session, row)
    this.rows = [...this.rows, ...found]
  }

  /** Unchanged rows keep their identity, so that they are not rendered again. */
  #add(rows: readonly InboxRow[], before: ReadonlyMap<string, InboxRow>) {
    for (const row of rows) this.#bySession.set(row.session, reuseUnchanged(before.get(row.session), row))
    this.rows = [...this.#bySession.values()].sort(compareBy(this.#order))
  }

  #fetchPage(after: string | null, wantedCount: number): Promise<InboxPage> {
    const query = queryOf(this.filters)
    query.set('sort', this.#order)
    query.set('limit', String(Math.min(PAGE_MAX, Math.max(this.#pageSize, wantedCount))))
    if (after !== null) query.set('after', after)
    return this.#api.get<InboxPage>(`inbox?${query}`)
  }

  /** Inserts, moves or removes a row. Returns whether the list has changed. */
  #put(update: RowUpdate): boolean {
    if (!this.isLoaded || this.#mayListEarlier(update.row)) return false
    const known = this.#bySession.get(update.row.session)
    if (this.filters.mailbox && !known) return false
    const row = reuseUnchanged(known, known && update.isOwn ? mergeRows(known, update.row) : update.row)
    if (row === known) return false
    const others = known ? this.rows.filter(each => each !== known) : [...this.rows]
    const compare = compareBy(this.#order)
    // A row that sorts after the loaded pages will arrive with its own page.
    const isMatch = matchesFilters(this.filters, row, Date.now() + this.#api.skewMs)
    const isInLoadedRange = isMatch && (!this.hasMore || !this.#lastLoaded || compare(row, this.#lastLoaded) <= 0)
    if (!isInLoadedRange && !known) return false
    if (isInLoadedRange) others.splice(insertionIndex(others, row, compare), 0, row)
    if (isInLoadedRange) this.#bySession.set(row.session, row)
    else this.#bySession.delete(row.session)
    if (this.total !== null && !this.hasMore) this.total = others.length
    else if (this.total !== null && known && !isMatch) this.total--
    this.rows = others
    return true
  }
}

const rowsOf = ({ lines, earlier }: InboxPage): InboxRow[] =>
  lines.map(line => {
    const found = earlier?.find(({ session }) => session === line.session)
    return found ? { ...rowFromView(line), earlier: { number: found.number } } : rowFromView(line)
  })

/** Finds the position of a row in sorted rows, by binary search. */
function insertionIndex(
  rows: readonly InboxRow[],
  row: InboxRow,
  compare: (a: InboxRow, b: InboxRow) => number,
): number {
  let [low, high] = [0, rows.length]
  while (low < high) {
    const middle = (low + high) >> 1
    if (compare(rows[middle] as InboxRow, row) < 0) low = middle + 1
    else high = middle
  }
  return low
}
