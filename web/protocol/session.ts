// What this page knows of the visitor's session, and the talk with the node about it: events and history, who has read how
// far, who writes, the place in the queue, and the end of the conversation.
import { BotStream, endsBotTurn } from './bot-stream.ts'
import type { Bot, Requests, ServerFrame, SessionEvent } from './frames.ts'
import { EventLog } from './log.ts'
import type { QueueStatus } from './state.ts'

const HISTORY_PAGE = 100
const TYPING_LAPSES_MS = 6000
/** One cursor frame for a burst of events. */
const TELL_CURSOR_AFTER_MS = 200
/** What a pong announced and no push brought by then is missing. */
const MISSING_AFTER_MS = 2000

export type SendRequest = <V extends keyof Requests>(
  verb: V,
  body: Requests[V],
  onAnswer?: (frame: ServerFrame) => void,
) => boolean

export interface SessionEvents {
  request: SendRequest
  onChange(): void
  /** It happened now, and not before this page was there. */
  onLive(event: SessionEvent): void
  /** Events are missing: a new connection brings them. */
  onGap(): void
}

export class Session {
  readonly id: string
  readonly log = new EventLog()
  /** How far the agent has read, and the visitor; null: not known yet. */
  theirRead = 0
  myRead: number | null = null
  queue: QueueStatus | null = null
  /** The id of the agent who is writing. */
  typing: string | null = null
  readonly botStream = new BotStream(() => this.#events.onChange())
  /** The bot that was seen typing in the open conversation. It has the conversation even before its first message. */
  bot: Bot | undefined
  isAgentOnline: boolean | null = null
  isLoading = false
  /** The newest page of the history has come. */
  hasHistory = false
  #events: SessionEvents
  #loading = Promise.resolve()
  #seen: number | null = null
  #wantsHandoff = false
  #handoffTimer: ReturnType<typeof setTimeout> | undefined
  #liveFrom: number | undefined
  #typingTimer: ReturnType<typeof setTimeout> | undefined
  #cursorTimer: ReturnType<typeof setTimeout> | undefined

  constructor(id: string, events: SessionEvents) {
    this.id = id
    this.#events = events
  }

  /** A new connection follows the session, whose newest event is `head`. */
  handleWelcome(head: number): void {
    this.#liveFrom ??= head
    if (head === 0 && this.log.cursor === undefined) {
      this.log.cursor = 0
      this.myRead = 0
    }
    if (head === 0) this.hasHistory = true
    if (!this.hasHistory) void this.load()
    this.#sendCursor()
    this.#sendEnd()
    this.#sendHandoff()
  }

  push(event: SessionEvent): void {
    if (event.kind === 'assigned' || event.kind === 'closed') this.queue = null
    if (event.from?.kind === 'agent') this.#setTyping(null)
    const isNew = event.seq > (this.log.cursor ?? 0)
    if (isNew) this.botStream.handleEvent(event)
    if (isNew && endsBotTurn(event)) {
      this.bot = undefined
      this.#wantsHandoff = false
    }
    const isWhole = this.log.push(event)
    if (!isWhole) this.#events.onGap()
    else if (isNew) this.#sendCursor()
    this.#events.onChange()
    if (isNew && event.seq > (this.#liveFrom ?? event.seq)) this.#events.onLive(event)
  }

  /** Everything else that nodes say of a session. */
  handleFrame({ cursor, typing, presence, place, pong }: ServerFrame): void {
    for (const { session, head } of pong?.heads ?? []) if (session === this.id) this.#expect(head)
    if ((cursor ?? typing ?? presence ?? place)?.session !== this.id) return
    if (cursor?.from.kind === 'visitor') this.myRead = Math.max(this.myRead ?? 0, cursor.read ?? 0)
    else if (cursor) this.theirRead = Math.max(this.theirRead, cursor.read ?? 0)
    if (typing?.from.kind === 'agent') this.#setTyping(typing.on ? typing.from.id : null)
    if (typing) this.botStream.handleTyping(typing)
    this.bot = place ? undefined : (this.botStream.draft?.bot ?? this.bot)
    if (presence?.who.kind === 'agent') this.isAgentOnline = presence.online
    if (place) this.queue = { position: place.position, waitMs: place.wait_ms ?? null, opens: place.opens ?? null }
    this.#events.onChange()
  }

  /** The visitor has seen the events up to `cursor`. Default: all of them. */
  markRead(cursor = this.log.cursor): void {
    if (!cursor || cursor <= (this.myRead ?? 0)) return
    this.myRead = cursor
    this.#sendCursor()
    this.#events.onChange()
  }

  /** Loads the page before the first event. Resolves when it is there, or when it will not come now. */
  load(): Promise<void> {
    // The log asks again as soon as this resolves, so resolving early would freeze the page in a loop.
    if (!this.isLoading) this.#loading = this.#loadPage()
    return this.#loading
  }

  async #loadPage(): Promise<void> {
    if (this.hasHistory && this.log.first <= 1) return
    const before = this.log.cursor === undefined ? undefined : this.log.first
    this.isLoading = true
    this.#events.onChange()
    const { history } = await new Promise<ServerFrame>(resolve => {
      const page = { session: this.id, limit: HISTORY_PAGE, ...(before && { before }) }
      if (!this.#events.request('history', page, resolve)) resolve({})
    })
    this.isLoading = false
    if (history) {
      this.hasHistory = true
      this.log.addHistory(history.events)
      this.#sendCursor()
    }
    this.#events.onChange()
  }

  /** Ends the conversation that the visitor has before them. What they sent until now has been acked. */
  end(): void {
    this.#seen = this.log.cursor ?? 0
    this.#sendEnd()
  }

  /** Goes on until a node has heard it: with the same `seen` it never ends a later conversation. */
  #sendEnd() {
    if (this.#seen === null) return
    this.#events.request('close', { session: this.id, seen: this.#seen }, ({ error }) => {
      if (!error?.retry_after_ms && error?.code !== 'disconnected') this.#seen = null
    })
  }

  /** Asks for a person. The request is repeated until a node confirms it or the bot no longer has the conversation. */
  handOff(): void {
    this.#wantsHandoff = true
    this.#sendHandoff()
  }

  #sendHandoff() {
    clearTimeout(this.#handoffTimer)
    if (!this.#wantsHandoff) return
    this.#events.request('handoff', { session: this.id }, ({ error }) => {
      if (error?.retry_after_ms) this.#handoffTimer = setTimeout(() => this.#sendHandoff(), error.retry_after_ms)
      else if (error?.code !== 'disconnected') this.#wantsHandoff = false
    })
  }

  stop(): void {
    this.botStream.clear()
    clearTimeout(this.#handoffTimer)
    clearTimeout(this.#typingTimer)
    clearTimeout(this.#cursorTimer)
  }

  #expect(head: number) {
    const isMissing = () => head > (this.log.cursor ?? head)
    if (!isMissing()) return
    setTimeout(() => {
      if (isMissing()) this.#events.onGap()
    }, MISSING_AFTER_MS)
  }

  #sendCursor() {
    this.#cursorTimer ??= setTimeout(() => {
      this.#cursorTimer = undefined
      const received = this.log.cursor
      if (!received) return
      const read = this.myRead === null ? {} : { read: this.myRead }
      this.#events.request('cursor', { session: this.id, received, ...read }, frame => this.handleFrame(frame))
    }, TELL_CURSOR_AFTER_MS)
  }

  #setTyping(agent: string | null) {
    clearTimeout(this.#typingTimer)
    this.typing = agent
    if (agent === null) return
    this.#typingTimer = setTimeout(() => {
      this.typing = null
      this.#events.onChange()
    }, TYPING_LAPSES_MS)
  }
}
