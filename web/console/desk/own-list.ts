// The agent's open conversations. The desk has the live chats and the tickets that were shown or newly assigned. The
// other tickets are only rows of the inbox API, which are loaded a page at a time.
// Invariant: it has the conversations that changed last and those that need a reply first, whichever view is shown.

import { reuseUnchanged } from '../../protocol/reuse.ts'
import { recall, remember } from '../preferences.ts'
import type { Desk } from './desk.ts'
import { Inbox } from './inbox.ts'
import { type InboxRow, mergeRows } from './inbox-row.ts'
import { isTicket } from './ownership.ts'
import type { Filters, Order } from './views.ts'

const RECENT_ROWS = 50

export class OwnList {
  /** Every conversation that changed after this time is loaded. 0 if all are, and infinite before the first response. */
  since = Number.POSITIVE_INFINITY
  #desk: Desk
  #onChange: () => void
  /** By latest activity, so that a new message always brings its conversation here. */
  #recent: Inbox
  /** Needed only while `#recent` may have more pages. */
  #sorted = new Map<Order, Inbox>()
  /** The live chats, which may be on no other first page. Needed only until the desk has them. */
  #chats: Inbox[]
  #wasComplete = false
  /** The listed rows whose conversation the desk has had or loaded since they arrived. */
  #checked = new WeakSet<InboxRow>()

  constructor(desk: Desk, order: Order, onChange: () => void) {
    this.#desk = desk
    this.#onChange = onChange
    this.#recent = this.#create('last', RECENT_ROWS)
    // Waiting to learn whether these are needed would delay a long list by a round trip.
    this.#sorted.set(order, this.#create(order))
    const channels: ('web' | 'app')[] = recall(desk.account.site, 'app-chats') ? ['web', 'app'] : ['web']
    this.#chats = channels.map(channel => this.#create('last', undefined, { channel }))
  }

  #create(order: Order, pageSize?: number, filters?: Filters) {
    const { api, account } = this.#desk
    return new Inbox(api, { state: 'open', agent: account.agent, ...filters }, order, this.#onChange, pageSize)
  }

  get inboxes(): Inbox[] {
    return [this.#recent, ...this.#sorted.values(), ...this.#chats]
  }

  /** While this is true, no rows are shown, because a live chat could still push them down. */
  get awaitsChats(): boolean {
    return this.#chats.some(({ isLoaded, hasFailed }) => !isLoaded && !hasFailed)
  }

  /** Whether `inOrder` has its own rows for this order, and not those of another. */
  hasOrder(order: Order): boolean {
    return this.#sorted.get(order)?.isLoaded ?? this.#recent.isLoaded
  }

  /** Whether some conversations are not loaded. */
  get hasMore(): boolean {
    return this.#recent.hasMore && [...this.#sorted.values()].every(inbox => inbox.hasMore || !inbox.isLoaded)
  }

  load(): Promise<unknown> {
    return Promise.all(this.inboxes.map(inbox => inbox.load()))
  }

  get(session: string): InboxRow | undefined {
    return this.inboxes.find(inbox => inbox.get(session))?.get(session)
  }

  /** The list whose rows are the first ones in this order. */
  inOrder(order: Order): Inbox {
    const sorted = this.#sorted.get(order)
    // A device that has not seen the site's SLA yet learns of it when the longest waits are already shown.
    if (order === 'due' && !sorted?.isLoaded && this.#sorted.get('wait')?.isLoaded) return this.inOrder('wait')
    // A list that has outgrown one page keeps its rows until the sorted ones arrive.
    return sorted && (sorted.isLoaded || !this.#wasComplete) ? sorted : this.#recent
  }

  /** Keeps the most urgent conversations loaded, and the first ones in the order that is shown. */
  update(shown: Order | null): void {
    const { isLoaded, isPartial, hasMore, rows } = this.#recent
    if (isLoaded && !isPartial) this.since = hasMore ? (rows.at(-1)?.at ?? this.since) : 0
    this.#wasComplete ||= isLoaded && !hasMore
    const { isSeatLoaded, mine } = this.#desk.state
    if ((isLoaded && !hasMore) || (isSeatLoaded && mine.every(({ row }) => row))) this.#chats = []
    if (mine.some(({ row }) => row?.channel === 'app')) remember(this.#desk.account.site, 'app-chats', true)
    const wanted: (Order | null)[] = hasMore || !isLoaded ? [this.#desk.state.hasSla ? 'due' : 'wait', shown] : []
    const isComplete = wanted.every(order => !order || order === 'last' || this.#sorted.get(order)?.isLoaded)
    for (const order of this.#sorted.keys()) if (isComplete && !wanted.includes(order)) this.#sorted.delete(order)
    for (const order of wanted) {
      if (!order || order === 'last' || this.#sorted.has(order)) continue
      const inbox = this.#create(order)
      this.#sorted.set(order, inbox)
      void inbox.load()
    }
  }

  /** Returns the loaded rows, unordered. Those that are equal to one of `before` keep its identity. */
  rows(before: readonly InboxRow[]): InboxRow[] {
    const rows = new Map<string, InboxRow | undefined>()
    for (const { session, row } of this.#desk.state.mine) {
      const listed = this.get(session)
      // A conversation's row has no time until its events have loaded.
      rows.set(session, row?.at && listed ? mergeRows(listed, row) : (listed ?? row))
    }
    for (const row of this.inboxes.flatMap(inbox => inbox.rows)) {
      if (!rows.has(row.session)) rows.set(row.session, this.#confirm(row) ? row : undefined)
      // If the desk loses the conversation later, its event is newer than this row.
      else if (rows.get(row.session) && this.#desk.state.isSeatLoaded) this.#checked.add(row)
    }
    const known = new Map(before.map(row => [row.session, row]))
    return [...rows.values()].flatMap(row => (row ? [reuseUnchanged(known.get(row.session), row)] : []))
  }

  /**
   * Whether to show a listed row that is not among the desk's own. A cached conversation that disagrees may be newer or
   * older, so it is loaded again. So is a live chat, because the socket must follow it.
   */
  #confirm(row: InboxRow): boolean {
    const cached = this.#desk.rowOf(row.session)
    const isDisputed = cached !== undefined && (cached.state !== 'open' || cached.agent !== row.agent)
    if (this.#desk.state.isSeatLoaded && !this.#checked.has(row)) {
      this.#checked.add(row)
      if (isDisputed) this.#desk.reload([row.session])
      else if (!isTicket(row)) this.#desk.conversation(row.session)
    }
    return !isDisputed
  }
}
