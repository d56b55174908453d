// The console's model of one session: its events, the agent's unsent messages, typing indicators and read receipts.
// Invariant: the events match the server's, without gaps. Events that the socket does not deliver are fetched.
// Replies and notes have separate uploads, and each kind of message takes only its own.

import type { SiteApi } from '../../api/site-api.ts'
import type { ConversationView } from '../../api/types.ts'
import { FILES_MAX, TEXT_BYTES_MAX } from '../../protocol/actions.ts'
import { ApiError } from '../../protocol/api.ts'
import { BotStream } from '../../protocol/bot-stream.ts'
import { countOpenKeys, decryptAll } from '../../protocol/end-to-end/events.ts'
import { SendGate } from '../../protocol/end-to-end/send-gate.ts'
import type { EmailEnvelope, SendBody, ServerFrame, SessionEvent } from '../../protocol/frames.ts'
import { EventLog } from '../../protocol/log.ts'
import { Observable } from '../../protocol/observable.ts'
import { Outbox, type OutboxEntry, randomId } from '../../protocol/outbox.ts'
import { reuseUnchanged } from '../../protocol/reuse.ts'
import type { SendRequest } from '../../protocol/session.ts'
import type { BotDraft, Upload } from '../../protocol/state.ts'
import { withStoredText } from '../../protocol/stored-text.ts'
import { FILE_BYTES_MAX, LARGE_FILE_BYTES_MAX, Uploads } from '../../protocol/uploads.ts'
import { findLast } from '../../ui/list.ts'
import type { BatchedStore } from './batched-store.ts'
import type { DraftFiles } from './draft-files.ts'
import type { Mode } from './drafts.ts'
import type { DeskEncryption } from './encryption.ts'
import { applyEvent, type InboxRow, lastConversation, needsRefresh, rowFromConversation } from './inbox-row.ts'
import { isTicket } from './ownership.ts'
import { Pane, type Parts } from './pane.ts'
import { Sender } from './sender.ts'
import type { Tickets } from './tickets.ts'
import { buildTimeline, type TimelineItem } from './timeline.ts'

const PAGE = 100
const PAGE_MAX = 200
const TYPING_TIMEOUT_MS = 6000
const TYPING_EVERY_MS = 2000
/** This delay combines a burst of events into one request. */
const REFRESH_DELAY_MS = 150
const RETRY_MS = 3000
const POLL_MS = 50
const ASSIGNMENT_TIMEOUT_MS = 5000
/** A message that has been on screen for less than this is not read yet. */
const NOTICE_MS = 800
const FILES_FRESH_MS = 50 * 60_000

/** The size of the largest file that can be delivered to the visitor. */
function replyBytesMax(view: ConversationView | null): number {
  return !view?.link || view.channel === 'email' ? LARGE_FILE_BYTES_MAX : FILE_BYTES_MAX
}

export interface ConversationState extends Parts {
  session: string
  /** Null until the first response. */
  view: ConversationView | null
  items: readonly TimelineItem[]
  hasEarlier: boolean
  isLoading: boolean
  /** The conversation does not exist, or the agent may not read it. */
  isNotFound: boolean
  /** Undefined until the conversation has loaded. */
  isEncrypted: boolean | undefined
  /** The visitor's key, if it has changed within the conversation. Replies are blocked until the agent accepts it. */
  unacceptedKey: string | undefined
  /** The text that the visitor is typing, or null if they are not typing. */
  visitorDraft: string | null
  /** The answer that a bot is writing. Only supervisors who watch the conversation receive it. */
  botDraft: BotDraft | null
  /** Whether the visitor has a page open, or null if no presence frame has arrived. */
  isVisitorOnline: boolean | null
  uploads: Readonly<Record<Mode, readonly Upload[]>>
}

export interface ConversationOptions {
  api: SiteApi
  store: BatchedStore
  files: DraftFiles
  encryption: DeskEncryption
  tickets: Tickets
  /** The agent's ID, and the key under which the device stores their unsent messages. */
  me: string
  account: string
  request: SendRequest
  /** Returns the base URL of the connected node. */
  base(): string
  onChange(conversation: Conversation): void
}

interface MessageOptions {
  files?: readonly string[]
  replyTo?: number | undefined
  email?: EmailEnvelope | undefined
}

export class Conversation extends Observable<ConversationState> {
  readonly session: string
  readonly pane: Pane
  /** The recipients of the last reply from this page. */
  lastEnvelope: EmailEnvelope | undefined
  /** The customer's address, if the replies since their email went only to others. See `useLeftOutCustomer`. */
  leftOut: readonly string[] = []
  readonly #options: ConversationOptions
  readonly #log = new EventLog()
  readonly #botStream = new BotStream(() => this.#changed())
  readonly #outbox: Outbox
  readonly #uploads: Record<Mode, Uploads>
  /** Makes an upload's key differ from that of the file's earlier uploads, whose encrypted bytes were different. */
  readonly #uploadSuffix = `-${randomId(4)}`
  readonly #stopFiles: () => void
  readonly #acceptedKeys = new Set<string>()
  #view: ConversationView | null = null
  #visitorRead = 0
  #visitorReceived = 0
  #myRead = 0
  #visitorDraft: string | null = null
  #isVisitorOnline: boolean | null = null
  #isNotFound = false
  #isFollowed = false
  #loadingEarlier: Promise<void> | null = null
  #state: ConversationState | null = null
  #notifiedState: ConversationState | null = null
  #row: InboxRow | undefined
  #earlierMessages: readonly SessionEvent[] = []
  #typingTimer: ReturnType<typeof setTimeout> | undefined
  #refreshTimer: ReturnType<typeof setTimeout> | undefined
  #refreshing: Promise<void> | null = null
  /** The seq of the last event that needs a new view, and the head of the last view that was fetched. */
  #heads = { needed: 0, fetched: 0 }
  #isOutdated = false
  #typedAt = 0
  /** The visitor's last message, if it arrived on screen and has no reply yet. */
  #arrival: { seq: number; at: number } | null = null
  #fileUrlsLoadedAt = Date.now()

  constructor(session: string, options: ConversationOptions) {
    super()
    this.session = session
    this.#options = options
    this.pane = new Pane(this, options.api, () => this.#changed())
    const sender = new Sender(options.api, session, {
      request: options.request,
      whenStored: () => options.store.whenWritten(),
      isOwnLiveChat: () => this.#view !== null && this.isMine && !isTicket(this.#view),
    })
    this.#outbox = new Outbox(options.store, `${options.account}/${session}`, {
      request: (body, onAnswer) => !options.api.isStopped && gate.request(body, onAnswer),
      onAck: (entry, ack) => this.#handleAck(entry, ack),
      onChange: () => this.#changed(),
      // All lanes are sent under one device, so the socket need not authenticate again.
      onSenderChange: () => queueMicrotask(() => this.#outbox.restart()),
    })
    const gate: SendGate = new SendGate({
      outbox: this.#outbox,
      // If the conversation cannot be read, encryption fails and the message is shown as not sent.
      isEncrypted: () => this.isEncrypted ?? (this.#isNotFound || undefined),
      encrypt: (_, entry) => this.#encrypt(entry),
      send: sender.request,
    })
    const target = () =>
      this.isEncrypted === undefined
        ? null
        : {
            isEncrypted: this.isEncrypted,
            base: options.base(),
            token: options.api.token,
            path: `conversations/${session}/attachments`,
          }
    const createUploads = (bytesMax: () => number) => new Uploads(target, () => this.#changed(), bytesMax)
    this.#uploads = {
      reply: createUploads(() => replyBytesMax(this.#view)),
      note: createUploads(() => LARGE_FILE_BYTES_MAX),
    }
    this.#stopFiles = options.files.subscribe(() => this.#syncUploads())
    this.#syncUploads()
    // Messages that an earlier page left unsent are older, so they are loaded before anything is sent.
    const identity = { visitor: options.me, session, token: '' }
    void this.#outbox
      .adopt()
      .then(() => this.#outbox.identify(identity))
      .then(() => this.#outbox.restart())
  }

  // --- State

  get state(): ConversationState {
    this.#state ??= reuseUnchanged(this.#notifiedState, this.#computeState())
    return this.#state
  }

  /** The conversation as an inbox row. Undefined until the first response. */
  get row(): InboxRow | undefined {
    if (!this.#view) return undefined
    const earlier = this.#earlierMessages
    let { events } = this.#log
    if (earlier[0]) events = events.flatMap(event => (event.seq === earlier[0]?.seq ? [...earlier, event] : event))
    this.#row = reuseUnchanged(this.#row, rowFromConversation(this.#view, events, this.#myRead))
    return this.#row
  }

  /** The seq of the last event that has no gap before it. Undefined until events have loaded. */
  get head(): number | undefined {
    return this.#log.cursor
  }

  /** Like `head`, but before a visitor's message that has only just appeared. */
  get noticedHead(): number | undefined {
    return this.#arrival && Date.now() - this.#arrival.at < NOTICE_MS ? this.#arrival.seq - 1 : this.head
  }

  get isMine(): boolean {
    if (!this.#view) return this.#isFollowed
    return this.#view.state === 'open' && this.#view.agent === this.#options.me
  }

  /** Whether a merge has closed it. The log shows this seconds before the ticket names the target. */
  get isClosedByMerge(): boolean {
    // A ticket that was already resolved gets a note instead of a second `closed`.
    const isEnd = ({ kind, cid }: SessionEvent) =>
      kind === 'closed' || cid === '$merged_away' || cid === '$merge_undone'
    const last = this.#view?.state === 'closed' ? findLast(this.#log.events, isEnd) : undefined
    return last?.reason === 'merged' || last?.cid === '$merged_away'
  }

  /** Undefined until the conversation has loaded. */
  get isEncrypted(): boolean | undefined {
    return countOpenKeys(this.#log.events) > 0 || (this.#view ? this.#view.encrypted === true : undefined)
  }

  /**
   * Whether the conversation must stay in memory: it is displayed, is assigned to this agent, or has unsent messages.
   * One that is still loading may turn out to be this agent's.
   */
  get isNeeded(): boolean {
    const isLoading = !this.#view && !this.#isNotFound
    return isLoading || this.isMine || this.hasListeners || this.#outbox.unsent.length > 0
  }

  /** Records that the node pushes this session's events. Until its view has loaded, it counts as this agent's. */
  follow(): void {
    this.#isFollowed = true
  }

  #computeState(): ConversationState {
    const { unsent, failed } = this.#outbox
    const { me, base } = this.#options
    const events = this.#log.events
    const visitorRead = Math.max(this.#visitorRead, this.#view?.visitor_cursor.read ?? 0)
    const visitorReceived = Math.max(this.#visitorReceived, this.#view?.visitor_cursor.received ?? 0)
    return {
      session: this.session,
      view: this.#view,
      ...this.pane.values,
      items: buildTimeline({
        events,
        unsent,
        failed,
        me,
        base: base(),
        visitorRead,
        visitorReceived,
        link: this.#view?.link,
        linkHead: this.#heads.fetched,
      }),
      hasEarlier: this.#log.first > 1,
      isLoading: this.#loadingEarlier !== null,
      isNotFound: this.#isNotFound,
      isEncrypted: this.isEncrypted,
      unacceptedKey: this.#unacceptedKey,
      visitorDraft: this.#visitorDraft,
      botDraft: this.#view?.state === 'bot' ? this.#botStream.draft : null,
      isVisitorOnline: this.#isVisitorOnline,
      uploads: { reply: this.#uploads.reply.list, note: this.#uploads.note.list },
    }
  }

  #changed() {
    this.#state = null
    this.schedule(() => {
      const { state } = this
      // The inbox row can change even if the state has not, because only the row has the unread count.
      this.#options.onChange(this)
      this.pane.check()
      if (state === this.#notifiedState) return
      this.#notifiedState = state
      this.notify(() => state)
    })
  }

  // --- Loading from the server

  get isRefreshing(): boolean {
    return this.#refreshing !== null
  }

  /** Whether the view still lacks what an event has changed, such as a mark. */
  get isViewStale(): boolean {
    return this.#heads.fetched < this.#heads.needed
  }

  /** Fetches the conversation, its missing events and stale parts. After a temporary failure, it retries later. */
  refresh(): Promise<void> {
    if (this.#refreshing) this.#isOutdated = true
    this.#refreshing ??= this.#refresh().finally(() => {
      this.#refreshing = null
    })
    return this.#refreshing
  }

  /** Loads the conversation for its pane, which shares the request of the click that opens it. */
  async open(): Promise<void> {
    // The socket keeps a chat current that was loaded a moment ago for its assignment.
    const isCurrent = this.pane.isPreloaded && this.isMine && this.#view && !isTicket(this.#view)
    if (!isCurrent) await (this.#refreshing ?? this.refresh())
  }

  /** Shows the view that a write returned. It needs no request if the socket has delivered the write's events. */
  async applyWritten(view: ConversationView | undefined): Promise<void> {
    await this.#refreshing
    if (!view || view.head > (this.head ?? -1)) return this.refresh()
    if (view.head >= this.#heads.fetched) this.#setView(view)
  }

  async #refresh() {
    // The components of the current render ask for their parts first.
    await null
    do {
      this.#isOutdated = false
      try {
        const { conversation: view, ticket } = await this.pane.loadConversation(async ({ conversation, events }) => {
          this.#addEvents(await this.#decrypt(events))
          await this.#catchUp(conversation.head)
          this.#setView(conversation)
        })
        if (ticket && this.head === view.head && this.row) this.#options.tickets.add(this.row, ticket.ticket)
        await this.#renewFiles()
        await this.#loadEarlierMessages()
        this.#isNotFound = false
      } catch (error) {
        this.#isNotFound = error instanceof ApiError && !error.isTemporary
        if (!this.#isNotFound) this.#refreshLater(RETRY_MS)
      }
      this.#changed()
    } while (this.#isOutdated)
  }

  #setView(view: ConversationView) {
    const isFirst = !this.#view
    this.#heads.fetched = view.head
    if (view.head >= this.#heads.needed) clearTimeout(this.#refreshTimer)
    // The socket may already have delivered events that are newer than the response.
    this.#view = this.#log.events.filter(({ seq }) => seq > view.head).reduce(applyEvent, view)
    if (isFirst) this.wake()
    this.#myRead = Math.max(this.#myRead, this.isMine ? this.#view.agent_cursor.read : 0)
    this.#changed()
  }

  #addEvents(events: readonly SessionEvent[]) {
    const hasHistory = this.#log.cursor !== undefined
    for (const event of events) {
      const isNew = hasHistory && !this.#log.get(event.seq)
      if (this.#log.push(event) && isNew) this.#botStream.handleEvent(event)
    }
  }

  /** Fetches the rest if more events were missing than one response has. */
  async #catchUp(head: number) {
    while ((this.#log.cursor ?? head) < head) {
      const events = await this.#fetchPage(`after=${this.#log.cursor}&limit=${PAGE_MAX}`)
      if (events.length === 0) break
      this.#addEvents(events)
    }
  }

  async #loadEarlierMessages() {
    const last = findLast(this.#log.events, ({ kind }) => kind === 'merged' || kind === 'message')
    if (last?.kind !== 'merged' || !last.upto || this.#view?.state === 'closed') return
    if (this.#earlierMessages[0]?.seq === last.seq) return
    // The row only lacks its preview if the earlier session cannot be read.
    this.#earlierMessages = await import('../channel/parts.ts')
      .then(parts => parts.loadContinuedMessages(this.#options.api, last))
      .catch(() => [])
  }

  /** File URLs expire after an hour, but the console stays open all day. */
  async #renewFiles() {
    if (!this.hasStaleFileUrls) return
    this.#log.addHistory(await this.#fetchPage(`limit=${PAGE_MAX}`))
    this.#fileUrlsLoadedAt = Date.now()
  }

  get hasStaleFileUrls(): boolean {
    const isOld = Date.now() - this.#fileUrlsLoadedAt > FILES_FRESH_MS
    return isOld && this.#log.events.some(({ attachments }) => attachments?.length)
  }

  async #fetchPage(query: string): Promise<SessionEvent[]> {
    const path = `conversations/${this.session}/events?${query}`
    return this.#decrypt((await this.#options.api.get<{ events: SessionEvent[] }>(path)).events)
  }

  #decrypt(events: readonly SessionEvent[]) {
    // A message from another session must fail to decrypt here.
    return decryptAll(
      events.map(event => ({ ...event, session: this.session })),
      this.#options.encryption.decrypt,
    )
  }

  /** Decrypts the messages whose key this device has received since, and hides those whose key it has lost. */
  async decryptAgain(): Promise<void> {
    const { keyring } = this.#options.encryption.state
    const stale = this.#log.events.filter(
      ({ encrypted, unreadable }) => encrypted?.data && keyring.has(encrypted.key) === Boolean(unreadable),
    )
    if (stale.length === 0) return
    const events = await decryptAll(
      stale.map(event => event.unreadable ?? event),
      this.#options.encryption.decryptWithKnownKeys,
    )
    this.#log.addHistory(events.filter(({ seq }) => this.#log.get(seq)?.encrypted))
    this.#changed()
  }

  async #encrypt(entry: OutboxEntry): Promise<SendBody> {
    if (!this.#latestFromVisitor) await this.loadBackTo(1)
    return this.#options.encryption.encrypt(
      this.session,
      entry,
      this.#unacceptedKey ? undefined : this.#latestFromVisitor,
    )
  }

  get #latestFromVisitor() {
    return findLast(this.#log.events, ({ from, encrypted }) => from?.kind === 'visitor' && !!encrypted)?.encrypted
  }

  get #unacceptedKey(): string | undefined {
    const key = countOpenKeys(this.#log.events) > 1 && this.#latestFromVisitor?.wrapped
    return key && !this.#acceptedKeys.has(key) ? key : undefined
  }

  acceptKey(key: string): void {
    this.#acceptedKeys.add(key)
    this.#changed()
  }

  #refreshLater(wait = REFRESH_DELAY_MS) {
    clearTimeout(this.#refreshTimer)
    this.#refreshTimer = setTimeout(() => void this.refresh(), wait)
  }

  /** An event often arrives beside a view that includes it: the first one, or that of the agent's own write. */
  refreshUnlessFetched(seq: number): void {
    this.#heads.needed = Math.max(this.#heads.needed, seq)
    void (this.#refreshing ?? Promise.resolve()).then(() => {
      if (this.isViewStale && (this.#view || !this.#isNotFound)) this.#refreshLater()
    })
  }

  async loadEarlier(): Promise<void> {
    const { first } = this.#log
    if (first <= 1) return
    this.#loadingEarlier ??= this.#fetchPage(`before=${first}&limit=${PAGE}`)
      .catch(() => [])
      .then(events => {
        this.#log.addHistory(events)
        this.#loadingEarlier = null
        this.#changed()
      })
    this.#changed()
    await this.#loadingEarlier
  }

  /**
   * Loads the history back to this event. Returns its seq, or that of the message which it changes. For the end of a
   * conversation, it returns that of the last message.
   */
  async loadBackTo(seq: number): Promise<number> {
    if ((this.#log.cursor ?? 0) < seq) await this.refresh()
    for (let first = 0; this.#log.first > seq && this.#log.first !== first; ) {
      first = this.#log.first
      await this.loadEarlier()
    }
    const { of, kind } = this.#log.get(seq) ?? {}
    if (kind === 'closed' || kind === 'rated') return this.#lastMessageBefore(seq)
    return of !== undefined && of < seq ? this.loadBackTo(of) : seq
  }

  async #lastMessageBefore(seq: number): Promise<number> {
    const find = () => this.#log.events.filter(event => event.seq < seq && event.kind === 'message').at(-1)?.seq
    if (!find()) await this.loadEarlier()
    return find() ?? seq
  }

  /** Returns the number of the open or most recent conversation, or null if it cannot be determined now. */
  async lastConversation(): Promise<number | null> {
    if (this.#view?.conversation) return this.#view.conversation
    await this.refresh()
    if (this.#log.first > 1) await this.loadBackTo(1)
    return this.#view?.conversation ?? (lastConversation(this.#log.events) || null)
  }

  // --- Frames from the socket

  push(event: SessionEvent): void {
    if (event.from?.kind === 'visitor') this.#setVisitorDraft(null)
    const isNew = event.seq > (this.#log.cursor ?? 0)
    if (isNew) this.#botStream.handleEvent(event)
    if (isNew && event.kind === 'message')
      this.#arrival = event.from?.kind === 'visitor' && this.hasListeners ? { seq: event.seq, at: Date.now() } : null
    // There is a gap if events happened while the conversation was not this agent's, because those are not pushed.
    const isContiguous = this.#log.push(event)
    if (isContiguous && this.#view) this.#view = applyEvent(this.#view, event)
    const changesLimits = this.#view?.link && (event.delivery || event.from?.kind === 'visitor')
    if (!isContiguous || changesLimits || !this.#view || needsRefresh(event, this.#view))
      this.refreshUnlessFetched(event.seq)
    this.#changed()
  }

  handleFrame({ cursor, typing, presence }: ServerFrame): void {
    if (cursor?.from.kind === 'visitor') {
      this.#visitorRead = Math.max(this.#visitorRead, cursor.read ?? 0)
      this.#visitorReceived = Math.max(this.#visitorReceived, cursor.received ?? 0)
    } else if (cursor) this.#myRead = Math.max(this.#myRead, cursor.read ?? 0)
    if (typing?.from.kind === 'visitor') {
      this.#setVisitorDraft(typing.on ? (typing.draft ?? '') : null)
    }
    if (typing) this.#botStream.handleTyping(typing)
    if (presence?.who.kind === 'visitor') this.#isVisitorOnline = presence.online
    this.#changed()
  }

  #setVisitorDraft(draft: string | null) {
    clearTimeout(this.#typingTimer)
    this.#visitorDraft = draft
    if (draft === null) return
    this.#typingTimer = setTimeout(() => {
      this.#visitorDraft = null
      this.#changed()
    }, TYPING_TIMEOUT_MS)
  }

  /** Retries unsent messages and waiting uploads, for example after the network has come back. */
  wake(): void {
    this.#outbox.restart()
    for (const uploads of Object.values(this.#uploads)) uploads.wake()
  }

  // --- The agent's actions

  /** Returns false if the message is empty or too large, in which case the composer keeps it. */
  sendMessage(text: string, { files = [], replyTo, email }: MessageOptions = {}): boolean {
    if (isTooLong(text) || files.length > FILES_MAX) return false
    const sent = this.#takeUploads('reply', files)
    if (!text.trim() && !sent.length) return false
    if (this.#view?.channel === 'email') this.setTyping(false)
    this.#typedAt = 0
    const body: SendBody = { text }
    if (sent.length) body.attachments = sent.map(({ id }) => id)
    if (replyTo) body.reply_to = replyTo
    if (email) body.email = email
    this.lastEnvelope = email
    this.#outbox.add(body, sent)
    return true
  }

  sendNote(text: string, mentions: readonly string[] = [], files: readonly string[] = []): boolean {
    if (isTooLong(text) || files.length > FILES_MAX) return false
    const sent = this.#takeUploads('note', files)
    if (!text.trim() && !sent.length) return false
    const note = { text, mentions, ...(sent.length > 0 && { attachments: sent.map(({ id }) => id) }) }
    this.#outbox.add({ note }, sent)
    return true
  }

  /** Edits or deletes one of the agent's notes. It bypasses the outbox, which drops rejected changes silently. */
  async changeNote(change: Pick<SendBody, 'edit' | 'recall'>): Promise<void> {
    await this.#options.api.write('POST', `conversations/${this.session}/events`, change)
    await this.refresh()
  }

  /** Resends a message that the platform did not deliver. */
  async resend(seq: number): Promise<void> {
    await this.#options.api.write('POST', `conversations/${this.session}/resend`, { seq })
    await this.refresh()
  }

  /** Sends the channel's approved template, which is allowed after the reply window has closed. */
  async sendTemplate(): Promise<void> {
    await this.#options.api.write('POST', `conversations/${this.session}/template`)
  }

  /** Queues an action other than a message. It goes through the outbox, so it stays in order with the messages. */
  sendAction(body: Pick<SendBody, 'edit' | 'recall' | 'react' | 'label' | 'snooze' | 'reopen'>): void {
    this.#outbox.add(body)
  }

  /** Resends a message that was rejected. */
  retry(key: string): void {
    const entry = this.#outbox.discard(key)
    if (entry) this.#outbox.add(entry.body, entry.files)
  }

  /** Resolves once the outbox is empty. */
  async whenSent(): Promise<void> {
    while (this.#outbox.unsent.length) await new Promise(resolve => setTimeout(resolve, POLL_MS))
  }

  /** Waits until the outbox is empty. Returns false if the server has rejected one of its messages. */
  async whenAccepted(): Promise<boolean> {
    const waiting = this.#outbox.unsent.map(({ cid }) => cid)
    await this.whenSent()
    return !this.#outbox.failed.some(({ cid }) => waiting.includes(cid))
  }

  /** Waits until the conversation is assigned to this agent. Returns false after a timeout. */
  async whenMine(): Promise<boolean> {
    const until = Date.now() + ASSIGNMENT_TIMEOUT_MS
    while (!this.isMine && Date.now() < until) await new Promise(resolve => setTimeout(resolve, POLL_MS))
    return this.isMine
  }

  discard(key: string): void {
    this.#outbox.discard(key)
  }

  upload(mode: Mode, file: File, isStored = true): string {
    return this.#options.files.add(this.session, mode, file, isStored) + this.#uploadSuffix
  }

  cancelUpload(key: string): void {
    this.#options.files.remove(key.slice(0, -this.#uploadSuffix.length))
  }

  /** Gives each of the drafts' files an upload, and cancels the others. */
  #syncUploads() {
    for (const mode of ['reply', 'note'] as const) {
      const uploads = this.#uploads[mode]
      const stale = new Set(uploads.list.map(({ key }) => key))
      for (const { id, file } of this.#options.files.list(this.session, mode))
        if (!stale.delete(id + this.#uploadSuffix)) uploads.add(id + this.#uploadSuffix, file)
      for (const key of stale) uploads.cancel(key)
    }
  }

  #takeUploads(mode: Mode, keys: readonly string[]) {
    // Each file leaves its draft before the next is taken, or it would be uploaded again.
    return keys.flatMap(key => {
      const sent = this.#uploads[mode].take([key])
      if (sent.length) this.cancelUpload(key)
      return sent
    })
  }

  setTyping(isTyping: boolean): void {
    const isEmail = this.#view?.channel === 'email'
    if (!(isEmail ? isTyping || this.#typedAt : this.isMine)) return
    if (isTyping && Date.now() - this.#typedAt < TYPING_EVERY_MS) return
    this.#typedAt = isTyping ? Date.now() : 0
    // Only the route accepts any agent, and tells their teammates. A notice may be lost.
    if (isEmail)
      this.#options.api.query(`conversations/${this.session}/typing`, { on: isTyping }, 'PUT').catch(() => {})
    else this.#options.request('typing', { session: this.session, on: isTyping })
  }

  /** Marks all loaded events as read. */
  markRead(): void {
    const { cursor } = this.#log
    if (!cursor || !this.isMine || this.#myRead >= cursor) return
    // Nobody waits for the agent to read their own reply.
    const last = this.#log.get(cursor)
    const isOwn = last?.kind === 'message' && last.from?.kind === 'agent' && last.from.id === this.#options.me
    const isOwnReply = isOwn && this.#myRead === cursor - 1
    this.#myRead = cursor
    if (!isOwnReply) this.#options.request('cursor', { session: this.session, received: cursor, read: cursor })
    this.#changed()
  }

  stop(): void {
    this.#stopFiles()
    this.#botStream.clear()
    clearTimeout(this.#typingTimer)
    clearTimeout(this.#refreshTimer)
  }

  #handleAck({ body, files, sealed }: OutboxEntry, { seq, ts, text }: NonNullable<ServerFrame['ack']>) {
    const own = ownEvent(body, { session: this.session, seq, ts }, this.#options.me, files)
    const event = withStoredText({ ...own, encrypted: sealed?.encrypted }, text)
    // A message from an earlier page can be acknowledged before the history has loaded. The log must not start with it.
    if (this.#log.cursor === undefined) this.refreshUnlessFetched(seq)
    else if (!this.#log.get(seq)) this.push(event)
  }
}

const isTooLong = (text: string) => new TextEncoder().encode(text).length > TEXT_BYTES_MAX

/** Builds the event that the server creates for a message or action of this agent. */
function ownEvent(
  { text, reply_to, note, edit, recall, react, label, snooze, reopen }: SendBody,
  position: { session: string; seq: number; ts: number },
  me: string,
  attachments: OutboxEntry['files'],
): SessionEvent {
  const head = { ...position, from: { kind: 'agent', id: me } as const }
  if (note)
    return { ...head, kind: 'note', text: note.text, mentions: note.mentions ?? [], attachments: attachments ?? [] }
  if (edit) return { ...head, kind: 'edited', ...edit }
  if (recall) return { ...head, kind: 'recalled', ...recall }
  if (react) return { ...head, kind: 'reaction', ...react }
  if (label) return { ...head, kind: 'label', ...label }
  if (snooze) return { ...head, kind: 'snoozed', ...snooze }
  if (reopen) return { ...head, kind: 'reopened', ...reopen }
  return {
    ...head,
    kind: 'message',
    ...(text !== undefined && { text }),
    ...(attachments && { attachments }),
    ...(reply_to && { reply_to }),
  }
}
