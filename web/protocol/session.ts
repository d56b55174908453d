// The client's state of the visitor's session, and the requests that maintain it: events, history, read cursors, typing
// indicators, the queue position and ending the conversation.
import { BotStream, endsBotTurn } from './bot-stream.ts'
import type { Bot, Requests, ServerFrame, SessionEvent } from './frames.ts'
import { EventLog } from './log.ts'
import type { QueueStatus } from './state.ts'

export const HISTORY_PAGE = 100
const TYPING_TIMEOUT_MS = 6000
/** Batches a burst of events into one cursor frame. */
const CURSOR_DELAY_MS = 200
/** If a pong reports events that are still not pushed after this long, they count as missing. */
const MISSING_AFTER_MS = 2000

export type SendRequest = <V extends keyof Requests>(
  verb: V,
  body: Requests[V],
  onResponse?: (frame: ServerFrame) => void,
) => boolean

export interface SessionEvents {
  request: SendRequest
  onChange(): void
  /** Called for events that happened after this page connected. */
  onLive(event: SessionEvent): void
  /** Called when events are missing. Reconnecting fetches them. */
  onGap(): void
}

export class Session {
  readonly id: string
  readonly log = new EventLog()
  /** The read cursors of the agent and the visitor. `myRead` is null until it is known. */
  theirRead = 0
  myRead: number | null = null
  queue: QueueStatus | null = null
  /** The ID of the agent who is typing. */
  typing: string | null = null
  readonly botStream = new BotStream(() => this.#events.onChange())
  /** The bot that was seen typing in the open conversation. It counts as assigned even before its first message. */
  bot: Bot | undefined
  isAgentOnline: boolean | null = null
  isLoading = false
  /** Whether the newest page of history has loaded. */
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

  /** Called when a new connection has subscribed to the session. `head` is its latest seq. */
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
    const isContiguous = this.log.push(event)
    if (!isContiguous) this.#events.onGap()
    else if (isNew) this.#sendCursor()
    this.#events.onChange()
    if (isNew && event.seq > (this.#liveFrom ?? event.seq)) this.#events.onLive(event)
  }

  /** Handles the session's frames other than events. */
  handleFrame({ cursor, typing, presence, place, pong }: ServerFrame): void {
    for (const { session, head } of pong?.heads ?? []) if (session === this.id) this.#checkForGap(head)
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

  /** Loads the page before the first event. Resolves when it has loaded or the request has failed. */
  load(): Promise<void> {
    // The message list calls this again as soon as it resolves, so resolving early would freeze the page in a loop.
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

  /** Ends the conversation that the visitor currently sees. All their messages must have been acked. */
  end(): void {
    this.#seen = this.log.cursor ?? 0
    this.#sendEnd()
  }

  /** The request is repeated until a node responds. `seen` prevents a retry from ending a later conversation. */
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

  #checkForGap(head: number) {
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
    }, CURSOR_DELAY_MS)
  }

  #setTyping(agent: string | null) {
    clearTimeout(this.#typingTimer)
    this.typing = agent
    if (agent === null) return
    this.#typingTimer = setTimeout(() => {
      this.typing = null
      this.#events.onChange()
    }, TYPING_TIMEOUT_MS)
  }
}
