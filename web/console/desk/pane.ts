// Loads what the page shows of a conversation besides its events: the parts of `GET conversations/{session}/pane`.
// Invariant: a part is requested only while it is displayed or preloaded, and once for each change of its key.

import type { SiteResponse } from '../../api/schemas.ts'
import { isTemporary, type SiteApi } from '../../api/site-api.ts'
import type { ConversationCustomer, ConversationView, OnlineView } from '../../api/types.ts'
import type { LineView } from '../../protocol/agent-frames.ts'
import { ApiError } from '../../protocol/api.ts'
import type { SessionEvent } from '../../protocol/frames.ts'
import { findLast } from '../../ui/list.ts'
import type { Ticket } from './tickets.ts'
import type { TimelineItem } from './timeline.ts'

export type EmailPage = SiteResponse<'ConversationEmails'>

/** A part is undefined until it has loaded, and null if the conversation has none. */
export interface Parts {
  customer?: ConversationCustomer | null
  /** `address` is the customer's address for which they were loaded. */
  emails?: (EmailPage & { address?: string | undefined }) | null
  ticket?: { ticket: Ticket; sides: readonly string[] } | null
  sla?: NonNullable<LineView['sla']> | null
  presence?: { visitors: readonly OnlineView[]; partial: boolean } | null
}

export type Part = keyof Parts

export interface PaneResponse extends Parts {
  conversation: ConversationView
  events: SessionEvent[]
  missing: readonly Part[]
}

interface Source {
  readonly session: string
  readonly head: number | undefined
  readonly isRefreshing: boolean
  readonly state: { view: ConversationView | null; items: readonly TimelineItem[] }
  refresh(): Promise<void>
}

interface Rule {
  /** Changes whenever the part may have changed. False if the conversation has no such part. */
  key(view: ConversationView, items: readonly TimelineItem[]): unknown
  /** The interval of reloads, for a part that also changes without an event. */
  every_ms?: number
}

const RULES: Record<Part, Rule> = {
  customer: {
    // Each email is verified by itself.
    key: ({ channel, attributes, facts, customer_name, link }, items) => [
      [attributes.visitor, facts, customer_name, link?.address],
      channel === 'email' && findLast(items, item => item.kind === 'message' && item.from === 'visitor')?.seq,
      // A merge closes one of the customer's other conversations.
      findLast(items, item => item.kind === 'activity' && item.activity === 'merged_here')?.seq,
    ],
  },
  // Their signed URLs are valid for an hour.
  emails: {
    key: ({ channel, head, link }, items) => channel === 'email' && [head, link?.address, items[0]?.seq],
    every_ms: 30 * 60_000,
  },
  // `Tickets` follows the changes of other channels.
  ticket: { key: ({ channel, head }) => channel !== 'email' || head },
  sla: { key: ({ state, head }) => state !== 'closed' && state !== 'bot' && head, every_ms: 30_000 },
  presence: { key: () => true, every_ms: 10_000 },
}

/** This delay combines the events of one write into one request. */
const SETTLE_MS = 20
const RETRY_MS = 3000
/** The parts that a list shows in a conversation's row. */
const ROW_PARTS: readonly Part[] = ['ticket', 'presence']
/** For this long, a conversation can be opened with what was loaded for its assignment. */
const PRELOAD_MS = 3000

interface Watch {
  count: number
  /** The key at the last request. */
  key?: string | undefined
  /** The number of the request whose value is shown. */
  shown: number
  timer?: ReturnType<typeof setTimeout>
}

export class Pane {
  readonly values: Parts = {}
  readonly #source: Source
  readonly #api: SiteApi
  readonly #onChange: () => void
  readonly #watches = new Map<Part, Watch>()
  #requests = 0
  #isCheckDue = false
  #preload: 'due' | 'fresh' | null = null

  constructor(source: Source, api: SiteApi, onChange: () => void) {
    this.#source = source
    this.#api = api
    this.#onChange = onChange
  }

  /** Loads a part and keeps it current, until the returned function is called. */
  watch(part: Part): () => void {
    const watch = this.#watches.get(part) ?? { count: 0, shown: this.#requests }
    this.#watches.set(part, watch)
    watch.count++
    this.check()
    return () => {
      if (--watch.count > 0) return
      clearTimeout(watch.timer)
      this.#watches.delete(part)
      // The customer rarely changes, so the next opening may begin with it.
      if (part !== 'customer') delete this.values[part]
      this.#onChange()
    }
  }

  /** Watches the parts of a pane that has not rendered yet, until `loaded` settles. */
  async watchUntil(loaded: Promise<void>, hasSla: boolean): Promise<void> {
    const parts = (Object.keys(RULES) as Part[]).filter(part => hasSla || part !== 'sla')
    const stops = parts.map(part => this.watch(part))
    await loaded
    for (const stop of stops) setTimeout(stop)
  }

  /** Adds the parts of a new row to the conversation's next request, so that the list needs none of its own. */
  preload(): void {
    this.#preload ??= 'due'
  }

  /** Whether the conversation and the parts of its row were requested a moment ago. */
  get isPreloaded(): boolean {
    return this.#preload === 'fresh'
  }

  /** Loads the parts whose keys have changed. A refresh that is in flight checks again when it ends. */
  check(): void {
    if (this.#isCheckDue || this.#stale.length === 0) return
    this.#isCheckDue = true
    setTimeout(() => {
      this.#isCheckDue = false
      const stale = this.#stale
      if (this.#source.isRefreshing) return
      // The node reads the conversation for its emails anyway.
      void (stale.includes('emails') ? this.#source.refresh() : this.reload(...stale))
    }, SETTLE_MS)
  }

  /** Loads those of these parts that are displayed, without the conversation. It retries after a temporary failure. */
  async reload(...parts: Part[]): Promise<void> {
    const shown = parts.filter(part => this.#watches.has(part) && this.#keyOf(part))
    if (shown.length > 0 && !this.#api.isStopped) await this.#load(shown).catch(() => {})
  }

  /** Loads the conversation with the stale parts. `apply` must add its events and its view to the source. */
  loadConversation(apply: (response: PaneResponse) => Promise<void>): Promise<PaneResponse> {
    if (this.#preload === 'due') this.#watchRowParts()
    return this.#load(this.#stale, apply)
  }

  #watchRowParts() {
    const stops = ROW_PARTS.map(part => this.watch(part))
    this.#preload = 'fresh'
    setTimeout(() => {
      this.#preload = null
      for (const stop of stops) stop()
    }, PRELOAD_MS)
  }

  async #load(parts: readonly Part[], apply?: (response: PaneResponse) => Promise<void>): Promise<PaneResponse> {
    const request = ++this.#requests
    const { session, head, state } = this.#source
    this.#recordKeys(parts, request)
    const include = apply ? `${['conversation', ...parts]}&after=${head ?? 0}` : parts
    try {
      const response = await fetchPane(this.#api, `conversations/${session}/pane?include=${include}`)
      if (response.emails) {
        const emails = await withEarlierEmails(this.#api, session, response.emails, state.items[0]?.seq ?? Infinity)
        response.emails = { ...emails, address: (response.conversation ?? state.view)?.link?.address }
      }
      await apply?.(response)
      // The parts are as new as the conversation, unless the socket has delivered more.
      if (apply && (this.#source.head ?? 0) === response.conversation.head) this.#recordKeys(parts, request)
      for (const part of parts) {
        if (response.missing.includes(part)) this.#reloadLater(part, apply ? 0 : RETRY_MS)
        else this.#show(part, response, request)
      }
      this.#onChange()
      return response
    } catch (error) {
      // Before the first view, the conversation retries by itself, and its view then changes every key.
      if (state.view && isTemporary(error)) for (const part of parts) this.#reloadLater(part, RETRY_MS)
      throw error
    }
  }

  #show(part: Part, response: PaneResponse, request: number) {
    const watch = this.#watches.get(part)
    if (!watch || request <= watch.shown) return
    watch.shown = request
    Object.assign(this.values, { [part]: response[part] })
    this.#reloadLater(part, part === 'customer' && response.customer?.partial ? RETRY_MS : RULES[part].every_ms)
  }

  #reloadLater(part: Part, ms: number | undefined) {
    const watch = this.#watches.get(part)
    clearTimeout(watch?.timer)
    if (!watch || ms === undefined) return
    const reload = () =>
      part === 'presence' && document.hidden ? this.#reloadLater(part, RETRY_MS) : this.reload(part)
    watch.timer = setTimeout(reload, ms)
  }

  /** A watch that began after the request does not show its response, so it stays stale. */
  #recordKeys(parts: readonly Part[], request: number) {
    for (const [part, watch] of this.#watches)
      if (parts.includes(part) && watch.shown < request) watch.key = this.#keyOf(part)
  }

  /** Undefined if the conversation has no such part. Until its view has loaded, it may have any. */
  #keyOf(part: Part): string | undefined {
    const { view, items } = this.#source.state
    const key = view && RULES[part].key(view, items)
    return key === false ? undefined : JSON.stringify(key)
  }

  get #stale(): Part[] {
    return [...this.#watches].flatMap(([part, { key }]) => ((this.#keyOf(part) ?? key) === key ? [] : part))
  }
}

/** During a rolling upgrade, the request can reach a node that has no pane route yet. That is a temporary failure. */
function fetchPane(api: SiteApi, path: string): Promise<PaneResponse> {
  return api.get<PaneResponse>(path).catch(async error => {
    const lacksRoute = error instanceof ApiError && JSON.stringify(await error.problem()).includes('no such path')
    throw lacksRoute ? new ApiError(503) : error
  })
}

/** Extends a page of emails back to the event `first`. */
export async function withEarlierEmails(api: Pick<SiteApi, 'get'>, session: string, page: EmailPage, first: number) {
  let all = page
  while (all.next !== null && all.next > first) {
    const { emails, next } = await api.get<EmailPage>(`conversations/${session}/emails?before=${all.next}`)
    all = { ...all, emails: [...emails, ...all.emails], next }
  }
  return all
}
