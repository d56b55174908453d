// Loads the numbers, subjects and marks of the visible rows, which inbox rows lack. It never polls: a list that does
// not change causes no request, and neither do messages in the agent's own chats.

import type { SiteResponse } from '../../api/schemas.ts'
import type { SiteApi } from '../../api/site-api.ts'
import type { ConversationView } from '../../api/types.ts'
import { Observable } from '../../protocol/observable.ts'
import { reuseUnchanged } from '../../protocol/reuse.ts'
import type { InboxRow } from './inbox-row.ts'
import { pollInterval, reloadInterval } from './poll-interval.ts'

export type Ticket = SiteResponse<'TicketView'>
export type Marks = Pick<Ticket, 'subject' | 'priority' | 'waiting' | 'spam' | 'unread' | 'undelivered'>
type Row = Pick<InboxRow, 'session' | 'state' | 'at' | 'marks' | 'ticketHead'> & Partial<Pick<InboxRow, 'waitingSince'>>

/** A list's rows that appear together share a request. The open conversation brings its own ticket. */
const SETTLE_MS = 300
/** The minimum request intervals: for a row that is new or changed state, and for one with only new activity. */
const NEW_EVERY_MS = 5000
const CHANGED_EVERY_MS = 30_000
/** The interval for new rows after the agent has scrolled or switched lists, and for how long it applies. */
const BROWSING_EVERY_MS = 500
const BROWSING_MS = 3000
/** For this long after a list has opened, its new rows are requested without a delay. */
const OPENING_MS = 1000
const SESSIONS_MAX = 100
const CACHED_MAX = 2000

export function marksOf({ attributes: { conversation: values } }: ConversationView): Marks {
  const { subject = null, $priority: priority, $status: status, $unread: unread } = values
  return {
    subject,
    priority: priority === 'high' || priority === 'urgent' ? priority : 'normal',
    waiting: status === 'waiting',
    spam: status === 'spam',
    unread: unread !== undefined,
    undelivered: values.$undelivered ?? null,
  }
}

export class Tickets extends Observable<object> {
  #api: Pick<SiteApi, 'get'>
  #agentCount: () => number
  /** Each ticket with the row for which it was loaded. */
  #cache = new Map<string, { row: Row; ticket: Ticket | undefined; isComplete: boolean }>()
  #outdated = new Set<string>()
  #visible = new Map<string, readonly Row[]>()
  #state = {}
  #requestedAt = Number.NEGATIVE_INFINITY
  #dueAt = Number.POSITIVE_INFINITY
  #browsedAt = Number.NEGATIVE_INFINITY
  #openedAt = Number.NEGATIVE_INFINITY
  #requestsInFlight = 0
  #timer: ReturnType<typeof setTimeout> | undefined

  constructor(api: Pick<SiteApi, 'get'>, agentCount: () => number) {
    super()
    this.#api = api
    this.#agentCount = agentCount
  }

  /** A new object whenever tickets have loaded. */
  get state(): object {
    return this.#state
  }

  get(session: string): Ticket | undefined {
    return this.#cache.get(session)?.ticket
  }

  /** Whether a closed row is known to be spam, merged or a side conversation, which count as no resolution. */
  isClosedUnresolved(row: Row): boolean {
    const ticket = row.state === 'closed' ? this.get(row.session) : undefined
    // An outdated ticket must not hide its row, because only visible rows are loaded again.
    return Boolean(ticket?.spam || ticket?.side || ticket?.merge_target) && this.#intervalFor(row) === Infinity
  }

  /** Reports the rows that a part of the page shows. */
  setVisible(part: 'conversation' | 'list', rows: readonly Row[]): void {
    this.#visible.set(part, rows)
    if (this.#copyMarks()) this.#publish()
    this.#schedule()
  }

  /** Reports that a list has opened, loaded or changed its order. Emails have no subjects until their tickets load. */
  markOpened(): void {
    this.#openedAt = Date.now()
    this.markBrowsing()
  }

  /** Reports that the agent has scrolled or switched lists, and so waits for the rows that appear next. */
  markBrowsing(): void {
    this.#browsedAt = Date.now()
    this.#schedule()
  }

  /** Stores a ticket that arrived with its conversation, whose row is `own`. */
  add(own: Row, ticket: Ticket): void {
    const visible = this.#rows.find(({ session }) => session === own.session) ?? own
    const { state, ticketHead, marks } = own
    // A chat's list may still show the row from before it was loaded.
    this.#store({ ...visible, state, ticketHead, ...(!ticketHead && marks && { marks }) }, ticket, false)
    this.#finishLoad()
  }

  /** Records that a person has ended this live chat, whose row is now `own`. That changes its ticket in a known way. */
  endChat(own: Row, resolved_by: string | null): void {
    const known = this.#cache.get(own.session)
    if (!known?.ticket || !known.isComplete || known.row.state !== 'open' || !own.marks) return
    const { conversation: _, ...marks } = own.marks
    this.#store(own, { ...known.ticket, ...marks, turn: 'theirs', visitor_left: false, resolved_by }, false)
    this.#finishLoad()
  }

  /** Loads these tickets again as soon as they are visible, because the agent has changed them. */
  invalidate(...sessions: string[]): void {
    for (const session of sessions) this.#outdated.add(session)
    this.#requestedAt = Number.NEGATIVE_INFINITY
    this.#schedule()
  }

  stop(): void {
    this.#visible.clear()
    clearTimeout(this.#timer)
  }

  /** Copies the open conversation's marks to its ticket, because a new mark does not change a list's row. */
  #copyMarks(): boolean {
    const { session = '', marks } = this.#visible.get('conversation')?.[0] ?? {}
    const known = this.#cache.get(session)
    if (!known?.ticket || !marks) return false
    const { conversation: _, ...own } = marks
    const before = known.ticket
    known.ticket = reuseUnchanged(before, { ...before, ...own })
    return known.ticket !== before
  }

  #publish() {
    this.#state = {}
    this.notify(() => this.#state)
  }

  /** The request interval for this row. Infinite if its ticket is current. */
  #intervalFor(row: Row): number {
    const known = this.#cache.get(row.session)
    if (!known || this.#outdated.has(row.session)) return NEW_EVERY_MS
    if (known.ticket?.turn && row.ticketHead && row.ticketHead !== known.row.ticketHead) return NEW_EVERY_MS
    // A row with marks lacks only the number, which changes when a conversation begins.
    const hasBegun = ['closed', 'bot'].includes(known.row.state) || row.state === 'closed'
    const isQueueChange = [known.row.state, row.state].every(state => state === 'open' || state === 'waiting')
    if (known.row.state !== row.state && (row.marks ? hasBegun : !isQueueChange)) return NEW_EVERY_MS
    // A wait that changes without a new message means that a reply has failed, or was resent.
    if (!row.marks && !known.row.marks && row.at === known.row.at && row.waitingSince !== known.row.waitingSince)
      return NEW_EVERY_MS
    const isCurrent = row.marks ? row.marks.conversation === known.row.marks?.conversation : row.at === known.row.at
    return isCurrent && known.isComplete ? Number.POSITIVE_INFINITY : CHANGED_EVERY_MS
  }

  /** One row per session. The open conversation's row has marks, so the list's row may need more. */
  get #rows(): Row[] {
    const rows = [...(this.#visible.get('conversation') ?? []), ...(this.#visible.get('list') ?? [])]
    const merged = new Map<string, Row>()
    for (const row of rows) merged.set(row.session, { ticketHead: merged.get(row.session)?.ticketHead, ...row })
    // A merged ticket's row shows the number of its target.
    for (const { session } of rows) {
      const target = this.get(session)?.merge_target
      if (!target || merged.has(target)) continue
      merged.set(target, this.#cache.get(target)?.row ?? { session: target, state: 'closed', at: 0 })
    }
    return [...merged.values()].slice(0, SESSIONS_MAX)
  }

  /** Keeps a request that is due earlier. */
  #schedule() {
    const every_ms = Math.min(...this.#rows.map(row => this.#intervalFor(row)))
    const isAwaited =
      every_ms === NEW_EVERY_MS && this.#requestsInFlight === 0 && Date.now() - this.#browsedAt < BROWSING_MS
    const pause_ms = pollInterval(reloadInterval(isAwaited ? BROWSING_EVERY_MS : every_ms, this.#agentCount()))
    if (pause_ms === Number.POSITIVE_INFINITY) return
    const isOpening = isAwaited && Date.now() - this.#openedAt < OPENING_MS
    const dueAt = isOpening ? Date.now() : Math.max(Date.now() + SETTLE_MS, this.#requestedAt + pause_ms)
    if (dueAt >= this.#dueAt) return
    clearTimeout(this.#timer)
    this.#dueAt = dueAt
    this.#timer = setTimeout(() => void this.#load(), dueAt - Date.now())
  }

  async #load() {
    this.#dueAt = Number.POSITIVE_INFINITY
    const rows = this.#rows.filter(row => Number.isFinite(this.#intervalFor(row)))
    if (rows.length === 0) return
    this.#requestedAt = Date.now()
    for (const { session } of rows) this.#outdated.delete(session)
    const path = `tickets?sessions=${rows.map(({ session }) => session).join()}`
    this.#requestsInFlight++
    const page = await this.#api.get<SiteResponse<'Tickets'>>(path).catch(() => null)
    this.#requestsInFlight--
    for (const row of rows) {
      const found = page?.tickets.find(({ session }) => session === row.session)
      this.#store(row, found, !page || page.partial)
    }
    this.#finishLoad()
  }

  #store(row: Row, found: Ticket | undefined, hasFailed: boolean) {
    const known = this.#cache.get(row.session)
    // The desk numbers a conversation a moment after it begins, so a missing number is requested once more.
    const mayGetNumber =
      found?.number === null && ['waiting', 'open'].includes(row.state) && known?.row.state !== row.state
    const ticket =
      hasFailed && !found?.number ? (known?.ticket ?? found) : found && reuseUnchanged(known?.ticket, found)
    this.#cache.delete(row.session)
    this.#cache.set(row.session, { row, ticket, isComplete: !hasFailed && !mayGetNumber })
  }

  #finishLoad() {
    for (const session of [...this.#cache.keys()].slice(0, -CACHED_MAX)) this.#cache.delete(session)
    this.#copyMarks()
    this.#publish()
    this.#schedule()
  }
}
