// The conversations that are checked for a bulk action.
// Invariant: they belong to the current view, and a conversation that arrives later is never added.
import type { InboxPage } from '../../api/types.ts'
import { Observable } from '../../protocol/observable.ts'
import type { Desk } from '../desk/desk.ts'
import type { Lists } from '../desk/lists.ts'
import { isTicket } from '../desk/ownership.ts'
import { type Filters, filtersOf, isSearch, queryOf } from '../desk/views.ts'

export const SELECTION_MAX = 10_000
const PAGE = 200

export interface SelectionState {
  sessions: ReadonlySet<string>
  /** The progress of "Select all". */
  all: 'loading' | 'selected' | 'failed' | null
}

export class Selection extends Observable<SelectionState> {
  #desk: Desk
  #lists: Lists
  #state: SelectionState = { sessions: new Set(), all: null }
  #anchor: string | null = null
  /** The tickets that "Select all" has found in pages which the list has not loaded. */
  #tickets = new Set<string>()
  #checkedAt: ReadonlyMap<string, number> = new Map()

  constructor(desk: Desk, lists: Lists) {
    super()
    this.#desk = desk
    this.#lists = lists
    let { view } = lists.state
    lists.subscribe(next => {
      if (next.view === view) this.#dropUnlisted()
      else this.clear()
      view = next.view
    })
  }

  get state(): SelectionState {
    return this.#state
  }

  /** The row that was checked last, where a Shift+click starts its range. */
  get anchor(): string | null {
    return this.#anchor
  }

  /** When each conversation was checked, by the server's clock. */
  get checkedAt(): ReadonlyMap<string, number> {
    return this.#checkedAt
  }

  get areTickets(): boolean {
    return [...this.#state.sessions].every(session => this.#tickets.has(session) || isTicket(this.#lists.row(session)))
  }

  get isAvailable(): boolean {
    return this.#desk.state.me.role !== 'viewer' && this.#lists.state.view !== 'visitors'
  }

  /** The filters of the current view, if the inbox API lists it. */
  get filters(): Filters | null {
    const { view, saved } = this.#lists.state
    if (view === 'mine') return { state: 'open', agent: this.#desk.account.agent }
    const filters = filtersOf(view, saved)
    return filters && !isSearch(filters) ? filters : null
  }

  toggle(session: string): void {
    const sessions = new Set(this.#state.sessions)
    if (!sessions.delete(session)) sessions.add(session)
    this.#anchor = session
    this.#set(sessions)
  }

  /** Checks the `rows` from `start` to `session`. */
  extendTo(session: string, start: string | null, rows: readonly { session: string }[]): void {
    const order = rows.map(row => row.session)
    const to = order.indexOf(session)
    if (to < 0) return
    const anchor = order.indexOf(start ?? session)
    const from = anchor < 0 ? to : anchor
    this.#anchor = session
    this.#set(new Set([...this.#state.sessions, ...order.slice(Math.min(from, to), Math.max(from, to) + 1)]))
  }

  /** Checks every conversation of the view, including those that the list has not loaded. */
  async selectAll(): Promise<void> {
    if (this.#lists.hasMoreHits) {
      const { view } = this.#lists.state
      const before = this.#state
      await this.#lists.loadAllHits()
      if (this.#state !== before || this.#lists.state.view !== view) return
    }
    const { entries, total } = this.#lists.state
    const isListPartial = this.#lists.state.isPartial || this.#lists.hasMoreHits
    const { filters } = this
    const sessions = new Set(entries.slice(0, SELECTION_MAX).map(({ session }) => session))
    if (!filters || total <= entries.length) return this.#set(sessions, isListPartial ? 'failed' : 'selected')
    this.#set(new Set(sessions), 'loading')
    let isPartial = false
    for (let next: string | null = ''; next !== null && sessions.size < SELECTION_MAX; ) {
      const before = this.#state
      const path: string = `inbox?${queryOf(filters)}&limit=${PAGE}${next && `&after=${encodeURIComponent(next)}`}`
      const page: InboxPage | null = await this.#desk.api.get<InboxPage>(path).catch(() => null)
      // The agent has changed the selection in the meantime.
      if (this.#state !== before) return
      if (!page) return this.#set(sessions, 'failed')
      for (const { session } of page.lines) if (sessions.size < SELECTION_MAX) sessions.add(session)
      for (const line of page.lines) if (isTicket(line)) this.#tickets.add(line.session)
      isPartial ||= page.partial
      next = page.next
      this.#set(new Set(sessions), 'loading')
    }
    this.#set(sessions, isPartial ? 'failed' : 'selected')
  }

  clear(): void {
    this.#tickets.clear()
    this.#anchor = null
    if (this.#state.sessions.size > 0) this.#set(new Set())
  }

  /** Deselects rows that left the view. This needs a fully loaded list; otherwise `BulkRunner` skips them later. */
  #dropUnlisted() {
    const { sessions, all } = this.#state
    const { entries, total } = this.#lists.state
    if (sessions.size === 0 || all === 'loading' || total > entries.length) return
    const listed = new Set(entries.map(({ session }) => session).filter(session => sessions.has(session)))
    if (listed.size < sessions.size) this.#set(listed, all)
  }

  #set(sessions: ReadonlySet<string>, all: SelectionState['all'] = null) {
    // New hits must not push a checked row out of a search's first page.
    if (sessions.size > 0) void this.#lists.loadAllHits()
    const now = Date.now() + this.#desk.api.skewMs
    this.#checkedAt = new Map(Array.from(sessions, session => [session, this.#checkedAt.get(session) ?? now]))
    this.#state = { sessions, all }
    this.notify(() => this.#state)
  }
}
