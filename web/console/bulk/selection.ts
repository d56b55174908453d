// The conversations that are checked for a bulk action.
// Invariant: they belong to the current view, and a conversation that arrives later is never added.
// Actions apply to a session's last conversation, so an earlier one cannot be checked.
import type { InboxPage } from '../../api/types.ts'
import { Observable } from '../../protocol/observable.ts'
import type { Desk } from '../desk/desk.ts'
import { rowsOf } from '../desk/inbox.ts'
import { conversationOf, type InboxRow } from '../desk/inbox-row.ts'
import { entryKey, type ListEntry, type Lists } from '../desk/lists.ts'
import { isTicket } from '../desk/ownership.ts'
import { type Filters, filtersOf, isSearch, queryOf } from '../desk/views.ts'

export const SELECTION_MAX = 10_000
const PAGE = 200

export interface SelectionState {
  sessions: ReadonlySet<string>
  /** The progress of "Select all". */
  all: 'loading' | 'selected' | 'failed' | null
}

/** When a session was checked, by the server's clock, and which of its conversations its row showed. */
export interface Check {
  at: number
  conversation: number | null
}

export class Selection extends Observable<SelectionState> {
  #desk: Desk
  #lists: Lists
  #state: SelectionState = { sessions: new Set(), all: null }
  #anchor: string | null = null
  /** The rows that "Select all" has found, also in pages which the list has not loaded. */
  #found = new Map<string, InboxRow>()
  #checks: ReadonlyMap<string, Check> = new Map()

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

  get checks(): ReadonlyMap<string, Check> {
    return this.#checks
  }

  get areTickets(): boolean {
    return [...this.#state.sessions].every(session => isTicket(this.#rowOf(session)))
  }

  #rowOf(session: string) {
    return this.#lists.row(session) ?? this.#found.get(session)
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

  /** Checks the `rows` from the key `start` to the key `end`. */
  extendTo(end: string, start: string | null, rows: readonly ListEntry[]): void {
    const order = rows.map(entryKey)
    const to = order.indexOf(end)
    if (to < 0) return
    const anchor = order.indexOf(start ?? end)
    const from = anchor < 0 ? to : anchor
    this.#anchor = end
    this.#set(new Set([...this.#state.sessions, ...checkable(rows.slice(Math.min(from, to), Math.max(from, to) + 1))]))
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
    const sessions = new Set(checkable(entries).slice(0, SELECTION_MAX))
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
      for (const row of rowsOf(page).filter(({ earlier }) => !earlier)) {
        if (sessions.size < SELECTION_MAX) sessions.add(row.session)
        this.#found.set(row.session, row)
      }
      isPartial ||= page.partial
      next = page.next
      this.#set(new Set(sessions), 'loading')
    }
    this.#set(sessions, isPartial ? 'failed' : 'selected')
  }

  clear(): void {
    this.#found.clear()
    this.#anchor = null
    if (this.#state.sessions.size > 0) this.#set(new Set())
  }

  /** Deselects rows that left the view. This needs a fully loaded list; otherwise `BulkRunner` skips them later. */
  #dropUnlisted() {
    const { sessions, all } = this.#state
    const { entries, total } = this.#lists.state
    if (sessions.size === 0 || all === 'loading' || total > entries.length) return
    const listed = new Set(checkable(entries).filter(session => sessions.has(session)))
    if (listed.size < sessions.size) this.#set(listed, all)
  }

  #set(sessions: ReadonlySet<string>, all: SelectionState['all'] = null) {
    // New hits must not push a checked row out of a search's first page.
    if (sessions.size > 0) void this.#lists.loadAllHits()
    const at = Date.now() + this.#desk.api.skewMs
    const check = (session: string): Check => {
      const row = this.#rowOf(session)
      return { at, conversation: row ? conversationOf(row) : null }
    }
    this.#checks = new Map(Array.from(sessions, session => [session, this.#checks.get(session) ?? check(session)]))
    this.#state = { sessions, all }
    this.notify(() => this.#state)
  }
}

const checkable = (entries: readonly ListEntry[]) => entries.filter(({ row }) => !row?.earlier).map(entryKey)
