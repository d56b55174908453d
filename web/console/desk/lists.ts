// The state of the conversation list, for every kind of view.
// Most views come from the inbox API (inbox.ts), and the agent's own conversations also from the socket (own-list.ts).
// The rows of other sessions are loaded on demand (row-loader.ts).

import { replacing } from '../../api/patch.ts'
import type { SiteSchema } from '../../api/schemas.ts'
import { isTemporary } from '../../api/site-api.ts'
import type { HitView, InboxPage, OnlineView } from '../../api/types.ts'
import type { InboxChanges, LineView, ListFilter } from '../../protocol/agent-frames.ts'
import { decryptAll } from '../../protocol/end-to-end/events.ts'
import type { SessionEvent } from '../../protocol/frames.ts'
import { Observable } from '../../protocol/observable.ts'
import { reuseUnchanged } from '../../protocol/reuse.ts'
import { siteZone, startOfDay } from '../../ui/site-days.ts'
import { sanitizeName } from '../../ui/text.ts'
import { recall, remember } from '../preferences.ts'
import { Counts, type CountsState, NO_COUNTS } from './counts.ts'
import type { Desk } from './desk.ts'
import { Inbox } from './inbox.ts'
import { type InboxRow, keyOf, rowFromView } from './inbox-row.ts'
import { OwnList } from './own-list.ts'
import { OwnTotals, type Totals } from './own-totals.ts'
import { isTicket } from './ownership.ts'
import { pollInterval, reloadInterval } from './poll-interval.ts'
import { RowLoader } from './row-loader.ts'
import { searchMessages, searchNumber } from './search-messages.ts'
import { type SearchItems, searchPages } from './search-pages.ts'
import { SessionTeams } from './session-teams.ts'
import { plainSnippet } from './snippet.ts'
import {
  compareBy,
  type Filters,
  filtersOf,
  hasOrder,
  isSearch,
  listFilterOf,
  mailboxOf,
  matchesFilters,
  type Order,
  queryOf,
  type SavedView,
  type ViewId,
} from './views.ts'

export interface ListEntry {
  session: string
  row: InboxRow | undefined
  /** The note that mentions the agent. `note` is missing until it has loaded. */
  mention?: { seq: number; note?: SessionEvent }
  /** Set in the list of online visitors. */
  online?: OnlineView
  /** The newest message that matches a search. */
  hit?: Pick<HitView, 'seq' | 'snippet'>
}

/** The event at which a row opens its session. */
export const seqOf = ({ hit, mention, row }: ListEntry) => (hit ?? mention ?? row?.earlier)?.seq

export const entryKey = ({ session, row }: ListEntry) => (row?.earlier ? keyOf(row) : session)

export interface ListState {
  view: ViewId
  order: Order
  entries: readonly ListEntry[]
  /** The number of entries, including those that are not loaded yet. */
  total: number
  /** The conversations that the agent has resolved today. Only `mine` has them. */
  resolved: readonly ListEntry[]
  /** The agent's open conversations, whichever view is shown. With many, only the newest and the most urgent. */
  ownRows: readonly InboxRow[]
  /** The number of the agent's open conversations, including those that are not loaded. */
  ownCount: number
  /** How many of them have unread messages. */
  ownUnread: number
  /** The server's counts, while `ownRows` lacks some. */
  ownTotals: Totals | null
  /** `ownRows` has every conversation that changed after this time. */
  ownSince: number
  isLoaded: boolean
  /** No entry is still on its way to its place. */
  isSettled: boolean
  hasFailed: boolean
  /** Part of the cluster did not respond, so entries may be missing or out of date. */
  isPartial: boolean
  saved: readonly SavedView[]
  viewCounts: CountsState
  /** By session, a teammate who is writing a reply. */
  replying: Readonly<Record<string, string>>
}

type SearchResult = Omit<ListEntry, 'row'>
type SearchResults = SearchItems<SearchResult> & { hasMore?: boolean }

/** A reload picks up missed updates, and visitors who have left the queue. */
const RESYNC_MS = 30_000
/** Conversations become at risk as time passes, which the server does not push. */
const RISK_RESYNC_MS = 10_000
const POLL_MS = 4000
/** The reloads that a node asks for are spread over this time, because every agent is asked at once. */
const RELOAD_SPREAD_MS = 2000
/** The delay before an incomplete or failed list is loaded again. It grows with the duration of the request. */
const RETRY_MS_MIN = 2000
const RETRY_MS_MAX = 10_000
/** Nodes repeat every two seconds who is replying. */
const REPLYING_TIMEOUT_MS = 6000
const VISITORS_PAGE = 200
const VISITORS_MAX = 10_000
const HITS_MAX = 100
/** A search loads this many hits until the agent needs more. Each costs a node a read and a snippet, at every poll. */
const HITS_FIRST = 30
/** Today began at most this long ago, in every time zone. */
const DAY_MS_MAX = 26 * 3_600_000
/** Recently shown lists are cached, so that they appear immediately. */
const INBOXES_MAX = 12
/** The minimum number of placeholder rows at the end of a list that has more pages. */
const PLACEHOLDER_ROWS = 10
/** For this long after the start, the lists that it loaded are kept if no conversation has changed since. */
const STARTUP_MS = 10_000
/** The most that `skewMs` can be off. */
const CLOCK_ERROR_MS = 3000

export class Lists extends Observable<ListState> {
  #desk: Desk
  #state: ListState = {
    view: 'mine',
    order: 'wait',
    entries: [],
    total: 0,
    resolved: [],
    ownRows: [],
    ownCount: 0,
    ownUnread: 0,
    ownTotals: null,
    ownSince: Number.POSITIVE_INFINITY,
    isLoaded: false,
    isSettled: false,
    hasFailed: false,
    isPartial: false,
    saved: [],
    viewCounts: NO_COUNTS,
    replying: {},
  }
  /** The order that the agent has picked, for all views. */
  chosenOrder: Order | undefined
  /** The cached lists by order and filters, least recently used first. */
  #inboxes = new Map<string, Inbox>()
  /** The agent's recently closed conversations. */
  #closed: Inbox
  #open: OwnList
  #openLoadedAt = 0
  #totals: OwnTotals
  #teams: SessionTeams
  /** The lists whose changes the socket has subscribed to, as JSON. */
  #subscribed = ''
  #counts: Counts
  #rowLoader: RowLoader
  /** The results of a view that does not use the inbox API: a search or the online visitors. */
  #results: readonly SearchResult[] = []
  #hasResults = false
  /** The results are only the first hits of a search. */
  #hasMoreHits = false
  /** Set once the view needs all its hits. */
  #allHits: Promise<void> | undefined
  #hasFailed = false
  #isPartial = false
  #isLive = false
  /** When the first lists were requested. 0 once changes have been pushed. */
  #startedAt = Date.now()
  /** Counts the pushes that report changes. */
  #changeCount = 0
  /** The agent's conversations at the last update. */
  #own = new Map<string, InboxRow | undefined>()
  #entries = new WeakMap<InboxRow | SearchResult, ListEntry>()
  #mentions = new Map<string, SearchResult>()
  #timer: ReturnType<typeof setTimeout> | undefined
  #reloadTimer: ReturnType<typeof setTimeout> | undefined
  #replyingTimer: ReturnType<typeof setTimeout> | undefined
  #stop: () => void
  #refreshId = 0

  constructor(desk: Desk) {
    super()
    this.#desk = desk
    this.#rowLoader = new RowLoader(desk.api, () => this.#changed())
    this.#teams = new SessionTeams(desk.api, () => this.#changed())
    this.#counts = new Counts(desk.api, viewCounts => {
      // The counts are refreshed more often than a live list is reloaded, so they notice an outage first.
      const isNewOutage = viewCounts.siteAccuracy === 'partial' && this.#state.viewCounts.siteAccuracy !== 'partial'
      this.#state = { ...this.#state, viewCounts }
      if (viewCounts.site) remember(desk.account.site, 'mailboxes', viewCounts.site.mailboxes.length > 0)
      this.#changed()
      if (isNewOutage) void this.#refresh()
    })
    const { agent } = desk.account
    // Without a start time, the server would scan the site's whole history for this agent's conversations.
    const closed = {
      state: 'closed',
      agent,
      get from() {
        return Math.max(0, Date.now() - DAY_MS_MAX)
      },
    }
    this.#closed = new Inbox(desk.api, closed, 'last', () => this.#changed())
    this.#state.order = this.#orderOf('mine')
    this.#open = new OwnList(desk, this.#state.order, () => this.#changed())
    this.#totals = new OwnTotals(desk, () => this.#changed())
    const stops = [desk.subscribe(({ mine }) => this.#syncOwnRows(mine)), desk.tickets.subscribe(() => this.#changed())]
    this.#stop = () => {
      for (const stop of stops) stop()
    }
    this.#subscribed = JSON.stringify(this.#shownLists())
    desk.subscribeToInbox({
      lists: () => this.#shownLists(),
      onChanges: changes => this.#handleChanges(changes),
      setLive: isLive => this.#setLive(isLive),
    })
    void this.#refresh()
    void this.loadSaved()
  }

  stop(): void {
    this.#stop()
    this.#counts.stop()
    this.#totals.setNeeded(false)
    this.#rowLoader.stop()
    clearTimeout(this.#timer)
    clearTimeout(this.#reloadTimer)
    clearTimeout(this.#replyingTimer)
    this.#refreshId = -1
  }

  get state(): ListState {
    return this.#state
  }

  selectView(view: ViewId): void {
    if (view === this.#state.view) return
    this.#results = []
    this.#hasResults = this.#hasFailed = this.#isPartial = this.#hasMoreHits = false
    this.#allHits = undefined
    this.#state = { ...this.#state, view, order: this.#orderOf(view) }
    // The list appears scrolled to its top.
    for (const inbox of [this.#inbox(), ...this.#open.inboxes]) inbox?.setVisibleCount(0)
    this.#open.update(view === 'mine' ? this.#state.order : null)
    this.#state = this.#computeState()
    this.#changed()
    void this.#refresh('click')
  }

  setOrder(order: Order): void {
    this.chosenOrder = order
    this.#state = { ...this.#state, order }
    this.#changed()
    void this.#refresh('click')
  }

  /** Nodes list mailboxes from the version on that also sorts by due time. */
  get canSortByDue(): boolean {
    const { state, account } = this.#desk
    return state.hasSla && Boolean(this.#state.viewCounts.site?.mailboxes.length ?? recall(account.site, 'mailboxes'))
  }

  #orderOf(view: ViewId): Order {
    return this.chosenOrder ?? (this.canSortByDue && (view === 'mine' || mailboxOf(view)) ? 'due' : 'wait')
  }

  /** The display name of a mailbox. */
  mailboxTitle(name: string): string {
    return sanitizeName(this.#state.viewCounts.site?.mailboxes.find(({ mailbox }) => mailbox === name)?.title ?? name)
  }

  /** Reports that the rows from `first` to `end` are visible. The first `keptCount` rows are loaded in any case. */
  setVisibleRange(first: number, end: number, keptCount = 0): void {
    const count = Math.max(end, keptCount)
    this.#inbox()?.setVisibleCount(count)
    if (this.#state.view === 'mine') {
      this.#open.inOrder(this.#state.order).setVisibleCount(count)
      this.#closed.setVisibleCount(count - this.#state.total)
    }
    if (count >= this.#state.entries.length) void this.loadAllHits()
    const visible = this.#state.entries.slice(first, end).filter(({ row, online }) => !row || online)
    if (visible.length) this.#rowLoader.setVisible(visible.map(({ session }) => session))
  }

  /** Whether a listed row may be out of place. The agent's own list also has cached tickets from later pages. */
  isBeyondPages(session: string): boolean {
    const shown = this.#open.inOrder(this.#state.order)
    return this.#state.view === 'mine' && shown.hasMore && !shown.get(session)
  }

  get hasMoreHits(): boolean {
    return this.#hasMoreHits
  }

  /** Loads the rest of a search that shows only its first hits. */
  async loadAllHits(): Promise<void> {
    if (!this.#hasMoreHits) return
    // The refresh must start after this assignment, which selects its limit.
    this.#allHits ??= Promise.resolve().then(async () => {
      await this.#refresh('click')
      this.#state = this.#computeState()
    })
    await this.#allHits
  }

  /** Loads the rows of these sessions, whichever list is shown. */
  requestRows(sessions: readonly string[]): void {
    this.#rowLoader.setVisible(sessions)
  }

  /** Returns a session's row from whichever list or cache has it. */
  row(session: string): InboxRow | undefined {
    const own = this.#desk.state.mine.find(each => each.session === session)?.row
    const listed = this.#inbox()?.get(session) ?? this.#closed.get(session) ?? this.#open.get(session)
    return own ?? listed ?? this.#rowLoader.get(session) ?? this.#desk.rowOf(session)
  }

  /** Whether a loaded conversation may be in a part of the list that is not loaded, as it is after a reply. */
  mayFollow(session: string): boolean {
    const inbox = this.#inbox()
    const row = this.#desk.rowOf(session)
    if (!inbox?.hasMore || !row) return false
    return matchesFilters(inbox.filters, { ...row, team: inbox.filters.team ?? null })
  }

  /** Returns the name of the team that a conversation is queued for or assigned to. */
  teamOf(session: string): string | null {
    const teams = this.#desk.state.site?.teams ?? []
    if (teams.length === 0) return null
    const listed = [this.#inbox(), this.#open, this.#closed].map(inbox => inbox?.get(session)).find(row => row?.team)
    const team = listed?.team ?? this.#teams.get(session)
    return teams.find(each => each.team === team)?.name ?? null
  }

  /** The site's labels, followed by any others that the loaded conversations have. */
  get labels(): readonly string[] {
    const siteLabels = this.#desk.state.labels.map(({ label }) => label)
    const listed = this.#allInboxes.flatMap(({ rows }) => rows.flatMap(({ labels }) => labels))
    return [...new Set([...siteLabels, ...listed.sort()])]
  }

  /** Removes a reopened conversation from the resolved ones, without waiting for the server. */
  markReopened(session: string): void {
    const row = this.row(session)
    if (row) this.#applyOwnRow({ ...row, state: 'waiting' })
  }

  async loadSaved(): Promise<void> {
    const response = await this.#desk.api.get<SiteSchema<'Views'>>('views').catch(() => null)
    if (!response) return
    this.#state = { ...this.#state, saved: response.views }
    this.#counts.setViews(response.views)
    this.#changed()
    if (this.#state.view.startsWith('saved:')) void this.#refresh()
  }

  /** Returns false if the server rejects the view. */
  saveView(name: string, filters: Filters, mine: boolean): Promise<boolean> {
    const isSame = (view: SavedView) => view.mine === mine && view.name.toLowerCase() === name.trim().toLowerCase()
    const stored = this.#state.saved.find(isSame)?.filters
    return this.#changeView('PUT', encodeURIComponent(name), { filters: replacing(stored, filters), mine })
  }

  removeView({ name, mine }: SavedView): Promise<boolean> {
    return this.#changeView('DELETE', `${encodeURIComponent(name)}?mine=${mine}`)
  }

  async #changeView(method: 'PUT' | 'DELETE', path: string, body?: object): Promise<boolean> {
    const isDone = await this.#desk.api.writeWithRetry(method, `views/${path}`, body).then(
      () => true,
      () => false,
    )
    await this.loadSaved()
    return isDone
  }

  // --- Inbox views

  /** Returns the inbox of the current view, if the view has one. */
  #inbox(): Inbox | null {
    const { view, order, saved } = this.#state
    const filters = filtersOf(view, saved)
    return filters && !isSearch(filters) ? this.#inboxOf(filters, hasOrder(filters) ? order : 'last') : null
  }

  #inboxOf(filters: Filters, order: Order): Inbox {
    const key = `${order} ${JSON.stringify(filters)}`
    const inbox = this.#inboxes.get(key) ?? new Inbox(this.#desk.api, filters, order, () => this.#changed())
    this.#inboxes.delete(key)
    this.#inboxes.set(key, inbox)
    const [oldest] = this.#inboxes.keys()
    if (this.#inboxes.size > INBOXES_MAX && oldest) this.#inboxes.delete(oldest)
    return inbox
  }

  get #allInboxes() {
    return [...this.#inboxes.values(), ...this.#open.inboxes, this.#closed]
  }

  /** The agent's own conversations, and the visible list. Other cached lists are reloaded when they are shown. */
  #shownLists(): ListFilter[] {
    const inbox = this.#inbox()
    return [{ agent: this.#desk.account.agent }, ...(inbox ? [listFilterOf(inbox.filters)] : [])]
  }

  #updateSubscription() {
    const lists = JSON.stringify(this.#shownLists())
    if (lists === this.#subscribed) return
    this.#subscribed = lists
    const changeCount = this.#changeCount
    this.#desk.updateInboxLists(() => {
      if (!this.#isLive) return this.#setLive(true)
      // The list is requested beside the subscription, so it can lack a change that was pushed for the previous lists.
      const inbox = this.#inbox()
      if (changeCount !== this.#changeCount || !inbox?.isLoading) void inbox?.load()
    })
  }

  #handleChanges(changes: InboxChanges) {
    const { lines, gone = [], moved = [], replying, counts } = changes
    if (counts !== undefined) return this.#counts.applyPush(counts)
    if (replying) return this.#setReplying(replying)
    this.#changeCount++
    this.#teams.applyChanges(changes)
    // A ticket that leaves the agent just as it is shown gets no event.
    const { agent } = this.#desk.account
    const others = lines.filter(line => line.state !== 'open' || line.agent !== agent).map(line => line.session)
    this.#desk.reload([...moved, ...others].filter(session => isTicket(this.#own.get(session))))
    const shown = this.#state.view === 'mine' ? this.#closed : this.#inbox()
    let needsReload = Boolean(changes.reload)
    for (const inbox of this.#allInboxes) {
      for (const view of lines) inbox.applyChange(rowFromView(view))
      for (const session of gone) if (inbox.removeAll(session) && inbox === shown) needsReload = true
      for (const session of moved) if (inbox.remove(session) && inbox === shown) needsReload = true
    }
    this.#counts.refreshSoon()
    if (needsReload || lines.some(view => shown?.mayLack(rowFromView(view)))) this.#reloadSoon()
  }

  #setReplying(all: NonNullable<InboxChanges['replying']>) {
    clearTimeout(this.#replyingTimer)
    if (all.length > 0) this.#replyingTimer = setTimeout(() => this.#setReplying([]), REPLYING_TIMEOUT_MS)
    const others = all.filter(({ agent }) => agent !== this.#desk.account.agent)
    this.#state = { ...this.#state, replying: Object.fromEntries(others.map(each => [each.session, each.agent])) }
    this.#changed()
  }

  #reloadSoon() {
    const delay_ms = Math.random() * reloadInterval(RELOAD_SPREAD_MS, this.#desk.state.people.length)
    this.#reloadTimer ??= setTimeout(() => {
      this.#reloadTimer = undefined
      void this.#refresh()
    }, delay_ms)
  }

  #applyOwnRow(row: InboxRow) {
    for (const inbox of this.#allInboxes) inbox.applyChange(row, true)
  }

  /** Applies the agent's own changes to every list, without waiting for the server's push. */
  #syncOwnRows(mine: Desk['state']['mine']) {
    const before = this.#own
    this.#own = new Map(mine.map(({ session, row }) => [session, row]))
    for (const [session, row] of this.#own) if (row?.at && row !== before.get(session)) this.#applyOwnRow(row)
    for (const session of before.keys()) {
      const row = !this.#own.has(session) && this.#desk.conversation(session).row
      if (row) this.#applyOwnRow(row)
    }
    this.#counts.agentCount = this.#desk.state.people.length
    if (before.size !== mine.length || mine.some(({ session }) => !before.has(session)))
      this.#counts.refreshAfterOwnChange()
    this.#changed()
  }

  #setLive(isLive: boolean) {
    if (!isLive && !this.#isLive) return
    this.#isLive = isLive
    this.#counts.isPollingOnly = !isLive
    if (!isLive) this.#counts.applyPush(null)
    this.#counts.refreshSoon()
    // Changes from before the subscription are never pushed.
    const startedAt = this.#startedAt
    this.#startedAt = 0
    void (Date.now() - startedAt < STARTUP_MS ? this.#refreshIfChanged(startedAt) : this.#refresh())
  }

  /** Reads one row, that of the site's last change, and reloads the lists only if they may be older. */
  async #refreshIfChanged(loadedAt: number) {
    const { api } = this.#desk
    const page = await api.get<InboxPage>('inbox?limit=1').catch(() => null)
    if (api.isStopped) return
    const isCurrent = page && !page.partial && (page.lines[0]?.at_ms ?? 0) < loadedAt + api.skewMs - CLOCK_ERROR_MS
    if (isCurrent && !this.#allInboxes.some(isIncomplete)) this.#scheduleRefresh(0)
    else await this.#refresh()
  }

  // --- Polling

  async #refresh(cause: 'click' | 'poll' | 'gap' = 'gap') {
    clearTimeout(this.#timer)
    this.#updateSubscription()
    const refreshId = ++this.#refreshId
    const startedAt = Date.now()
    const { view } = this.#state
    const inbox = this.#inbox()
    // Changes to the agent's own conversations are pushed in every view.
    const isOpenDue =
      cause === 'gap' ||
      (view === 'mine' && (cause === 'poll' || !this.#isLive)) ||
      startedAt - this.#openLoadedAt >= this.#resyncMs ||
      this.#open.inboxes.some(isIncomplete)
    if (isOpenDue) this.#openLoadedAt = startedAt
    const loadingOpen = isOpenDue && this.#open.load()
    // Finding an agent's closed conversations is the most expensive query, and the socket reports each of them.
    const isClosedDue = cause !== 'poll' || !this.#isLive || isIncomplete(this.#closed)
    if (inbox) await inbox.load()
    else if (view === 'mine') await Promise.all([loadingOpen, isClosedDue && this.#closed.load()])
    else if (view !== 'mentions') await this.#loadResults(view, refreshId)
    if (refreshId !== this.#refreshId) return
    this.#changed()
    // Long lists are loaded less often. A request that is slow because of an outage must not delay the recovery.
    this.#scheduleRefresh(10 * (Date.now() - startedAt))
  }

  get #resyncMs() {
    return reloadInterval(RESYNC_MS, this.#desk.state.people.length)
  }

  #scheduleRefresh(backoff_ms: number) {
    const { view } = this.#state
    const isPushed = this.#isLive && (this.#inbox() || view === 'mine')
    const resync_ms = view === 'risk' ? RISK_RESYNC_MS : this.#resyncMs
    const { isPartial, hasFailed } = this.#computeState()
    const delay_ms =
      isPartial || hasFailed
        ? Math.min(Math.max(RETRY_MS_MIN, backoff_ms), RETRY_MS_MAX)
        : Math.max(isPushed ? resync_ms : POLL_MS, backoff_ms)
    clearTimeout(this.#timer)
    this.#timer = setTimeout(() => void this.#refresh('poll'), pollInterval(delay_ms))
  }

  async #loadResults(view: ViewId, refreshId: number) {
    const found = await (view === 'visitors' ? this.#fetchVisitors() : this.#fetchHits(view)).catch(() => null)
    if (refreshId !== this.#refreshId) return
    if (found) this.#results = reuseUnchanged(this.#results, found.items)
    if (found) this.#hasMoreHits = found.hasMore ?? false
    this.#isPartial = found?.isPartial ?? false
    this.#hasResults ||= found !== null
    this.#hasFailed = found === null
  }

  async #fetchVisitors(): Promise<SearchResults> {
    const found: SearchResult[] = []
    let isPartial = false
    for (let next: string | null = ''; next !== null && found.length < VISITORS_MAX; ) {
      const path = `visitors/online?limit=${VISITORS_PAGE}${next && `&after=${encodeURIComponent(next)}`}`
      const page: { visitors: OnlineView[]; next: string | null; partial: boolean } = await this.#desk.api.get(path)
      found.push(...page.visitors.map(online => ({ session: online.session, online })))
      isPartial ||= page.partial
      next = page.next
    }
    return { items: found, isPartial }
  }

  /**
   * Returns the conversation with this number, the customers whose name or email matches, and then the conversations
   * with a matching message, newest first.
   */
  async #fetchHits(view: ViewId): Promise<SearchResults> {
    const filters = filtersOf(view, this.#state.saved)
    if (!filters) return { items: [], isPartial: false }
    const { api } = this.#desk
    const { q, by, ...others } = filters
    const byName = `inbox?who=${encodeURIComponent(q ?? '')}&${queryOf(others)}`
    const isUnfiltered = q && Object.keys(filters).length === 1
    // Filters can leave a short page empty.
    const limit = isUnfiltered && !this.#allHits ? HITS_FIRST : HITS_MAX
    const [messages, customers, numbered] = await Promise.all([
      // Names can still match while the message search fails.
      searchMessages(api, `limit=${limit}&${queryOf(filters)}`).catch(error => {
        if (!isTemporary(error)) throw error
      }),
      q && !by ? searchPages<LineView>(api, byName, 'lines', HITS_MAX) : { items: [], isPartial: false },
      // The lookup by number cannot apply other filters.
      searchNumber(api, isUnfiltered ? q : ''),
    ])
    const named = [...numbered.items, ...customers.items]
    if (!messages && named.length === 0) throw new Error('the search is unavailable')
    const found = new Map<string, SearchResult>(named.map(({ session }) => [session, { session }]))
    for (const hit of messages?.hits ?? []) {
      const { session, seq } = hit
      if (!found.get(session)?.hit) found.set(session, { session, hit: { seq, snippet: plainSnippet(hit) } })
    }
    const isPartial = !messages || messages.partial || customers.isPartial || numbered.isPartial
    // Results that are already shown stay until a complete response replaces them.
    for (const shown of isPartial ? this.#results : []) {
      if (!messages || !found.has(shown.session)) found.set(shown.session, shown)
    }
    const hasMore = messages ? limit < HITS_MAX && messages.next !== null : this.#hasMoreHits
    return { items: [...found.values()], isPartial, hasMore }
  }

  #mentionResult({ session, seq }: { session: string; seq: number }): SearchResult {
    const key = `${session} ${seq}`
    const known = this.#mentions.get(key)
    if (known) return known
    const found: SearchResult = { session, mention: { seq } }
    this.#mentions.set(key, found)
    const path = `conversations/${session}/events?after=${seq - 1}&limit=1`
    this.#desk.api.get<{ events: SessionEvent[] }>(path).then(
      async ({ events }) => {
        const [note] = await decryptAll(events, this.#desk.encryption.decrypt)
        this.#mentions.set(key, { session, mention: { seq, ...(note && { note }) } })
        this.#changed()
      },
      () => this.#mentions.delete(key),
    )
    return found
  }

  // --- State

  #changed() {
    this.schedule(() => {
      // The default order depends on settings that load later.
      const order = this.#orderOf(this.#state.view)
      const isNewOrder = order !== this.#state.order
      this.#open.update(this.#state.view === 'mine' ? order : null)
      this.#state = { ...this.#state, order, ...this.#computeOwn() }
      if (isNewOrder && this.#inbox()) void this.#refresh('click')
      this.#state = this.#computeState()
      this.notify(() => this.#state)
    })
  }

  #computeState(): ListState {
    const { view } = this.#state
    const { isSeatLoaded, mentions } = this.#desk.state
    const inbox = this.#inbox()
    if (inbox) {
      const { isLoaded, hasFailed, isPartial, hasMore } = inbox
      const rows = inbox.filters.state?.includes('closed') ? this.#withoutUnresolved(inbox.rows) : inbox.rows
      const entries = rows.map(row => this.#entryOf({ session: row.session }, row))
      const total = Math.max(inbox.total ?? 0, entries.length + (hasMore ? PLACEHOLDER_ROWS : 0))
      return this.#stateWith(entries, { total, isLoaded, hasFailed, isPartial })
    }
    if (view === 'mine') {
      const shown = this.#open.inOrder(this.#state.order)
      const entries = this.#open.awaitsChats ? [] : this.#ownEntries(shown)
      const isLoaded = isSeatLoaded && shown.isLoaded && !this.#open.awaitsChats
      return this.#stateWith(entries, {
        total: shown.hasMore ? Math.max(this.#state.ownCount, entries.length + 1) : entries.length,
        resolved: this.#resolvedEntries(),
        isLoaded,
        isSettled: isLoaded && this.#open.hasOrder(this.#state.order) && this.#loadingOwn.length === 0,
        hasFailed: shown.hasFailed && !shown.isLoaded,
        isPartial: [...this.#open.inboxes, this.#closed].some(({ isPartial }) => isPartial),
      })
    }
    const found = view === 'mentions' ? mentions.map(mention => this.#mentionResult(mention)).reverse() : this.#results
    const entries = found.map(each => this.#entryOf(each, this.row(each.session)))
    return this.#stateWith(entries, view === 'mentions' ? { isLoaded: isSeatLoaded } : this.#resultsStatus)
  }

  get #resultsStatus() {
    return { isLoaded: this.#hasResults, hasFailed: this.#hasFailed, isPartial: this.#isPartial }
  }

  #stateWith(entries: readonly ListEntry[], more: Partial<ListState>): ListState {
    const { entries: before, resolved } = this.#state
    const defaults = { total: entries.length, resolved: [], isLoaded: false, hasFailed: false, isPartial: false }
    return {
      ...this.#state,
      ...defaults,
      isSettled: more.isLoaded ?? false,
      ...more,
      entries: reuseIfEqual(before, entries),
      resolved: reuseIfEqual(resolved, more.resolved ?? []),
    }
  }

  #computeOwn(): Pick<ListState, 'ownRows' | 'ownCount' | 'ownUnread' | 'ownTotals' | 'ownSince'> {
    const { site, me } = this.#desk.state
    const ownRows = reuseIfEqual(this.#state.ownRows, this.#open.rows(this.#state.ownRows))
    const loadedCount = ownRows.length + this.#loadingOwn.length
    // Pushed rows do not show whether a list that is partly loaded has grown, but the seat is kept current.
    const total = site?.seats.find(({ agent }) => agent === me.agent)?.open ?? this.#open.inOrder('last').total ?? 0
    const ownCount = this.#open.hasMore ? Math.max(loadedCount, total) : loadedCount
    this.#totals.setNeeded(this.#open.hasMore)
    if (ownRows !== this.#state.ownRows || ownCount !== this.#state.ownCount) this.#totals.refreshSoon()
    const ownTotals = this.#totals.value
    const ownUnread = Math.max(ownRows.filter(row => row.unread > 0).length, ownTotals?.unread ?? 0)
    return { ownRows, ownCount, ownUnread, ownTotals, ownSince: this.#open.since }
  }

  get #loadingOwn() {
    return this.#desk.state.mine.filter(({ session, row }) => !row && !this.#open.get(session))
  }

  /** Live chats come before tickets. Conversations whose rows have not loaded yet come last. */
  #ownEntries(shown: Inbox): ListEntry[] {
    const compare = compareBy(this.#state.order)
    const rows = this.#state.ownRows
      .filter(row => !isTicket(row) || this.#own.has(row.session) || shown.get(row.session))
      .sort((a, b) => Number(isTicket(a)) - Number(isTicket(b)) || compare(a, b))
    return [...rows.map(row => this.#entryOf({ session: row.session }, row)), ...this.#loadingOwn]
  }

  #resolvedEntries(): ListEntry[] {
    const midnight = startOfDay(Date.now(), 0, siteZone(this.#desk.state.site?.rules?.hours))
    return this.#withoutUnresolved(this.#closed.rows)
      .filter(row => row.at >= midnight && !this.#own.has(keyOf(row)))
      .map(row => this.#entryOf({ session: row.session }, row))
  }

  /** A node omits spam, merged tickets and side conversations, but a pushed row does not say why it is closed. */
  #withoutUnresolved(rows: readonly InboxRow[]): InboxRow[] {
    return rows.filter(row => row.earlier || !this.#desk.tickets.isClosedUnresolved(row))
  }

  /** Returns the same object while nothing has changed, so that its row is not rendered again. */
  #entryOf(found: SearchResult, row: InboxRow | undefined): ListEntry {
    const isInboxRow = !found.online && !found.mention && !found.hit && row
    const key = isInboxRow ? row : found
    const known = this.#entries.get(key)
    if (known && known.row === row) return known
    const entry = { ...found, row }
    this.#entries.set(key, entry)
    return entry
  }
}

const isIncomplete = ({ isPartial, hasFailed }: Inbox) => isPartial || hasFailed

/** Compares by identity, because a list can have 10,000 entries. */
const reuseIfEqual = <T>(before: readonly T[], next: readonly T[]): readonly T[] =>
  before.length === next.length && before.every((each, at) => each === next[at]) ? before : next
