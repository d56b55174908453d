// The conversations of one view, as a node lists them. Invariant: what is held is the beginning of the view in its order,
// without gaps; lines that changed move, come and go as they are told, and a new look at the node mends what was missed.

import type { SiteApi } from '../../api/site-api.ts'
import type { InboxPage } from '../../api/types.ts'
import { reuseUnchanged } from '../../protocol/reuse.ts'
import { type InboxRow, mergeRows, rowFromView } from './inbox-row.ts'
import { compareBy, type Filters, matchesFilters, type Order, queryOf } from './views.ts'

const PAGE_MIN = 50
const PAGE_MAX = 200
/** Rows below those in sight that are loaded before somebody scrolls there. */
const AHEAD = 100

interface RowUpdate {
  line: InboxRow
  isOwn: boolean
}

export class Inbox {
  readonly filters: Filters
  lines: readonly InboxRow[] = []
  /** How many lines the view has; null: nobody counts them. */
  total: number | null = null
  isLoaded = false
  hasFailed = false
  /** A part of the site did not answer: its lines are the last known. */
  isPartial = false
  #api: SiteApi
  #order: Order
  #onChange: () => void
  #known = new Map<string, InboxRow>()
  #next: string | null = null
  /** The last line of the last page, as it was then: the next page begins behind it. */
  #edge: InboxRow | undefined
  #wanted = 0
  #isOutdated = false
  #working: Promise<void> | null = null
  /** What was told since the request that is under way: its answer may be older. */
  #heard: RowUpdate[] = []

  constructor(api: SiteApi, filters: Filters, order: Order, onChange: () => void) {
    this.#api = api
    this.filters = filters
    this.#order = order
    this.#onChange = onChange
  }

  get hasMore(): boolean {
    return this.#next !== null
  }

  get(session: string): InboxRow | undefined {
    return this.#known.get(session)
  }

  /** So many rows, from the first on, are looked at. */
  setVisibleCount(count: number): void {
    this.#wanted = count + AHEAD
    if (this.isLoaded) void this.#startLoading()
  }

  /** Asks for everything that is looked at again. */
  load(): Promise<void> {
    this.#isOutdated = true
    return this.#startLoading()
  }

  /** A conversation has changed, in this view or elsewhere. `isOwn`: the page knows it before the node tells. */
  applyChange(line: InboxRow, isOwn = false): void {
    if (this.#working) this.#heard.push({ line, isOwn })
    if (!this.#put({ line, isOwn })) return
    this.#onChange()
    void this.#startLoading()
  }

  /** It is in no list any more. */
  remove(session: string): void {
    const known = this.#known.get(session)
    if (!known) return
    this.#known.delete(session)
    this.lines = this.lines.filter(each => each !== known)
    if (this.total !== null) this.total--
    this.#onChange()
  }

  #startLoading(): Promise<void> {
    this.#working ??= this.#loadAll().finally(() => {
      this.#working = null
    })
    return this.#working
  }

  async #loadAll() {
    while (this.#isOutdated || (this.isLoaded && this.hasMore && this.lines.length < this.#wanted)) {
      const isAgain = this.#isOutdated
      this.#isOutdated = false
      this.#heard = []
      try {
        if (isAgain) await this.#reload()
        else this.#append(await this.#fetchPage(this.#next, this.#wanted - this.lines.length))
        this.hasFailed = false
      } catch {
        this.hasFailed = true
      }
      for (const told of this.#heard) this.#put(told)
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
      const page = await this.#fetchPage(next, this.#wanted - found.length)
      found.push(...page.lines.map(rowFromView))
      isPartial ||= page.partial
      ;({ next, total } = page)
    } while (next !== null && found.length < this.#wanted)
    const sessions = new Set(found.map(({ session }) => session))
    const missed = isPartial ? this.lines.filter(({ session }) => !sessions.has(session)) : []
    const before = this.#known
    this.#known = new Map()
    this.#next = next
    this.#edge = found.at(-1)
    this.total = total === null ? null : total + missed.length
    this.isPartial = isPartial
    this.isLoaded = true
    this.#add([...found, ...missed], before)
  }

  #append({ lines, next, total, partial }: InboxPage) {
    const found = lines.map(rowFromView)
    this.#next = next
    this.#edge = found.at(-1) ?? this.#edge
    this.total = total
    this.isPartial ||= partial
    const [last, first] = [this.lines.at(-1), found[0]]
    const isBehind = !last || !first || compareBy(this.#order)(last, first) < 0
    if (!isBehind || found.some(({ session }) => this.#known.has(session))) return this.#add(found, this.#known)
    // Thousands of lines need not be put in order again for each page.
    for (const line of found) this.#known.set(line.session, line)
    this.lines = [...this.lines, ...found]
  }

  /** Lines that did not change stay the same objects, so that their rows are not drawn again. */
  #add(lines: readonly InboxRow[], before: ReadonlyMap<string, InboxRow>) {
    for (const line of lines) this.#known.set(line.session, reuseUnchanged(before.get(line.session), line))
    this.lines = [...this.#known.values()].sort(compareBy(this.#order))
  }

  #fetchPage(after: string | null, wanted: number): Promise<InboxPage> {
    const query = queryOf(this.filters)
    query.set('sort', this.#order)
    query.set('limit', String(Math.min(PAGE_MAX, Math.max(PAGE_MIN, wanted))))
    if (after !== null) query.set('after', after)
    return this.#api.get<InboxPage>(`inbox?${query}`)
  }

  /** True: the list is another one now. */
  #put(told: RowUpdate): boolean {
    if (!this.isLoaded) return false
    const known = this.#known.get(told.line.session)
    const line = reuseUnchanged(known, known && told.isOwn ? mergeRows(known, told.line) : told.line)
    if (line === known) return false
    const others = known ? this.lines.filter(each => each !== known) : [...this.lines]
    const compare = compareBy(this.#order)
    // What stands behind the pages that are here comes with its own.
    const isMatch = matchesFilters(this.filters, line, Date.now() + this.#api.skewMs)
    const isHere = isMatch && (!this.hasMore || !this.#edge || compare(line, this.#edge) <= 0)
    if (!isHere && !known) return false
    if (isHere) others.splice(insertionIndex(others, line, compare), 0, line)
    if (isHere) this.#known.set(line.session, line)
    else this.#known.delete(line.session)
    if (this.total !== null && !this.hasMore) this.total = others.length
    else if (this.total !== null && known && !isMatch) this.total--
    this.lines = others
    return true
  }
}

/** Where a line stands in lines that are in order. */
function insertionIndex(
  lines: readonly InboxRow[],
  line: InboxRow,
  compare: (a: InboxRow, b: InboxRow) => number,
): number {
  let [low, high] = [0, lines.length]
  while (low < high) {
    const middle = (low + high) >> 1
    if (compare(lines[middle] as InboxRow, line) < 0) low = middle + 1
    else high = middle
  }
  return low
}
