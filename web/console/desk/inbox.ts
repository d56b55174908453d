// The conversations of one view, as the inbox API lists them.
// Invariant: the loaded rows are a prefix of the view in its sort order, without gaps. Pushed changes move, add and
// remove rows, and a reload repairs missed changes.

import type { SiteApi } from '../../api/site-api.ts'
import type { InboxPage } from '../../api/types.ts'
import { reuseUnchanged } from '../../protocol/reuse.ts'
import { conversationOf, type InboxRow, keyOf, mergeRows, rowFromView } from './inbox-row.ts'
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
  #byKey = new Map<string, InboxRow>()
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

  /** Returns the row of a session's last conversation. */
  get(session: string): InboxRow | undefined {
    return this.#byKey.get(session)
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

  /** Whether only a reload can tell how this changed row belongs in the list. Rows do not name their mailbox. */
  mayLack(row: InboxRow): boolean {
    const matches = matchesFilters(this.filters, row)
    if (this.filters.mailbox && matches && !this.get(row.session)) return true
    if (!this.#includesEarlier || (row.conversation ?? 1) <= 1) return false
    const isUnlisted = ({ session, earlier }: InboxRow) => session === row.session && earlier && !earlier.seq
    return (row.state === 'closed' && (matches || this.#byKey.has(row.session))) || this.rows.some(isUnlisted)
  }

  /** Resolved and Ratings have a row for each conversation of a session. */
  get #includesEarlier(): boolean {
    const { state, rating_min, rating_max } = this.filters
    return state ? state.includes('closed') : Boolean(rating_min ?? rating_max)
  }

  /** Removes the row with this key. Returns whether a reload may list its conversation as an earlier one. */
  remove(key: string): boolean {
    if (this.#loading) this.#updatesDuringLoad.push({ removed: key })
    if (!this.#delete(key)) return false
    this.#onChange()
    if (this.#lacksRows) void this.#startLoading()
    return this.#includesEarlier
  }

  /** Removes every row of an erased or merged session. Returns whether a reload may list some of them again. */
  removeAll(session: string): boolean {
    const earlier = this.rows.filter(row => row.earlier && row.session === session)
    return [session, ...earlier.map(keyOf)].map(key => this.remove(key)).includes(true)
  }

  /** Returns whether the list had the row. */
  #delete(key: string): boolean {
    const known = this.#byKey.get(key)
    if (!known) return false
    this.#byKey.delete(key)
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
    // The rows of a session are in one shard, so they are all missing or none is.
    const missed = isPartial ? this.rows.filter(({ session }) => !sessions.has(session)) : []
    const before = this.#byKey
    this.#byKey = new Map()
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
    // A visitor may have returned since an earlier page listed their conversation as the last one.
    for (const { session, conversation, earlier } of found)
      if (earlier && this.get(session)?.conversation === conversation) this.#delete(session)
    const [last, first] = [this.rows.at(-1), found[0]]
    const isAfterLast = !last || !first || compareBy(this.#order)(last, first) < 0
    if (!isAfterLast || found.some(row => this.#byKey.has(keyOf(row)))) return this.#add(found, this.#byKey)
    // Appending avoids sorting thousands of rows again for each page.
    for (const row of found) this.#byKey.set(keyOf(row), row)
    this.rows = [...this.rows, ...found]
  }

  /** Unchanged rows keep their identity, so that they are not rendered again. */
  #add(rows: readonly InboxRow[], before: ReadonlyMap<string, InboxRow>) {
    for (const row of rows) this.#byKey.set(keyOf(row), reuseUnchanged(before.get(keyOf(row)), row))
    this.rows = [...this.#byKey.values()].sort(compareBy(this.#order))
  }

  #fetchPage(after: string | null, wantedCount: number): Promise<InboxPage> {
    const query = queryOf(this.filters)
    query.set('sort', this.#order)
    query.set('limit', String(Math.min(PAGE_MAX, Math.max(this.#pageSize, wantedCount))))
    if (after !== null) query.set('after', after)
    return this.#api.get<InboxPage>(`inbox?${query}`)
  }

  /** Applies a change of a session's last conversation. Returns whether the list has changed. */
  #put({ row, isOwn }: RowUpdate): boolean {
    if (!this.isLoaded) return false
    if (!this.#includesEarlier) return this.#place({ row, isOwn })
    const { session } = row
    const conversation = conversationOf(row)
    // The update is older than the list.
    if (this.#byKey.has(keyOf({ session, conversation, earlier: {} }))) return false
    const hasReturned = conversation !== null && this.#keepAsEarlier(session, conversation)
    // A change has the session's last rating, which may be an earlier conversation's.
    const { score = null, comment = null } = isOwn || (conversation ?? 1) > 1 ? (this.get(session) ?? {}) : row
    return this.#place({ row: { ...row, score, comment }, isOwn }) || hasReturned
  }

  /** Keeps the session's row if it shows a conversation before `last`. Returns whether it does. */
  #keepAsEarlier(session: string, last: number): boolean {
    const known = this.get(session)
    const conversation = known && conversationOf(known)
    if (!conversation || conversation >= last) return false
    const { marks: _, ...row } = { ...known, conversation, earlier: {} }
    this.#byKey.delete(session)
    this.#add([row], this.#byKey)
    return true
  }

  /** Inserts, moves or removes a row. Returns whether the list has changed. */
  #place(update: RowUpdate): boolean {
    const known = this.#byKey.get(update.row.session)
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
    if (isInLoadedRange) this.#byKey.set(row.session, row)
    else this.#byKey.delete(row.session)
    if (this.total !== null && !this.hasMore) this.total = others.length
    else if (this.total !== null && known && !isMatch) this.total--
    this.rows = others
    return true
  }
}

export const rowsOf = ({ lines, earlier }: InboxPage): InboxRow[] =>
  lines.map(line => {
    const found = earlier?.find(each => each.session === line.session && each.conversation === line.conversation)
    return { ...rowFromView(line), ...(found && { earlier: { number: found.number, seq: found.last_seq } }) }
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
