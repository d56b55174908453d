// One session as the console holds it: what happened in it, what the agent has not sent yet, who writes and who has read.
// Invariant: the events are those of the server, without gaps; what the socket does not bring is asked for.
// Replies and notes have separate uploads, and each way to send takes only its own.

import type { SiteApi } from '../../api/site-api.ts'
import type { ConversationView } from '../../api/types.ts'
import { FILES_MAX, TEXT_BYTES_MAX } from '../../protocol/actions.ts'
import { ApiError } from '../../protocol/api.ts'
import { BotStream } from '../../protocol/bot-stream.ts'
import { countOpenKeys, decryptAll } from '../../protocol/end-to-end/events.ts'
import { SendGate } from '../../protocol/end-to-end/send-gate.ts'
import type { SendBody, ServerFrame, SessionEvent } from '../../protocol/frames.ts'
import { EventLog } from '../../protocol/log.ts'
import { Observable } from '../../protocol/observable.ts'
import { Outbox, type OutboxEntry, randomId } from '../../protocol/outbox.ts'
import { reuseUnchanged } from '../../protocol/reuse.ts'
import type { SendRequest } from '../../protocol/session.ts'
import type { BotDraft, Upload } from '../../protocol/state.ts'
import type { Store } from '../../protocol/store.ts'
import { withStoredText } from '../../protocol/stored-text.ts'
import { Uploads } from '../../protocol/uploads.ts'
import { findLast } from '../../ui/list.ts'
import type { Mode } from './drafts.ts'
import type { DeskEncryption } from './encryption.ts'
import { applyEvent, type InboxRow, lastConversation, needsRefresh, rowFromConversation } from './inbox-row.ts'
import { Sender } from './sender.ts'
import { buildTimeline, type TimelineItem } from './timeline.ts'

const PAGE = 100
const PAGE_MAX = 200
const TYPING_LAPSES_MS = 6000
const TYPING_EVERY_MS = 2000
/** One request for a burst of events. */
const LOOK_AFTER_MS = 150
const AGAIN_MS = 3000
const SENT_LOOK_MS = 50
const MINE_WITHIN_MS = 5000
const FILES_FRESH_MS = 50 * 60_000

export interface ConversationState {
  session: string
  /** Null until the first answer. */
  view: ConversationView | null
  items: readonly TimelineItem[]
  hasEarlier: boolean
  isLoading: boolean
  /** There is no such conversation, or it may not be read. */
  isGone: boolean
  /** Undefined until that is known. */
  isEncrypted: boolean | undefined
  /** The visitor's key, if it has changed within the conversation. Replies are blocked until the agent accepts it. */
  unacceptedKey: string | undefined
  /** What the visitor writes just now; null: nothing. */
  visitorDraft: string | null
  /** The answer that a bot is writing. Only supervisors who watch the conversation receive it. */
  botDraft: BotDraft | null
  /** Whether the visitor has a page open; null: nobody said so. */
  isVisitorOnline: boolean | null
  uploads: Readonly<Record<Mode, readonly Upload[]>>
}

export interface ConversationOptions {
  api: SiteApi
  store: Store
  encryption: DeskEncryption
  /** The agent, and under which name the device keeps what they have not sent. */
  me: string
  account: string
  ask: SendRequest
  /** The address of the node that is talked to. */
  base(): string
  onChange(talk: Conversation): void
}

export class Conversation extends Observable<ConversationState> {
  readonly session: string
  readonly #options: ConversationOptions
  readonly #log = new EventLog()
  readonly #botStream = new BotStream(() => this.#changed())
  readonly #outbox: Outbox
  readonly #uploads: Record<Mode, Uploads>
  readonly #acceptedKeys = new Set<string>()
  #view: ConversationView | null = null
  #theirRead = 0
  #theirReceived = 0
  #myRead = 0
  #visitorDraft: string | null = null
  #isVisitorOnline: boolean | null = null
  #isGone = false
  #isFollowed = false
  #loadingEarlier: Promise<void> | null = null
  #state: ConversationState | null = null
  #told: ConversationState | null = null
  #line: InboxRow | undefined
  #lapse: ReturnType<typeof setTimeout> | undefined
  #refreshTimer: ReturnType<typeof setTimeout> | undefined
  #refreshing: Promise<void> | null = null
  #isOutdated = false
  #typedAt = 0
  #filesAt = Date.now()

  constructor(session: string, parts: ConversationOptions) {
    super()
    this.session = session
    this.#options = parts
    const sender = new Sender(parts.api, session)
    this.#outbox = new Outbox(parts.store, `${parts.account}/${session}`, {
      request: (body, onAnswer) => !parts.api.isStopped && gate.request(body, onAnswer),
      onAck: (entry, ack) => this.#handleAck(entry, ack),
      onChange: () => this.#changed(),
      // Whoever spoke before: over HTTP every lane can be sent at once.
      onSpeaker: () => queueMicrotask(() => this.#outbox.restart()),
    })
    const gate: SendGate = new SendGate({
      outbox: this.#outbox,
      // If the conversation cannot be read, encryption fails and the message is shown as not sent.
      isEncrypted: () => this.isEncrypted ?? (this.#isGone || undefined),
      encrypt: (_, entry) => this.#encrypt(entry),
      send: sender.request,
    })
    const target = () =>
      this.isEncrypted === undefined
        ? null
        : {
            isEncrypted: this.isEncrypted,
            base: parts.base(),
            token: parts.api.token,
            path: `conversations/${session}/attachments`,
          }
    const createUploads = () => new Uploads(target, () => this.#changed())
    this.#uploads = { reply: createUploads(), note: createUploads() }
    // What an earlier page left is older: nothing is sent before it is here.
    const who = { visitor: parts.me, session, token: '' }
    void this.#outbox
      .adopt()
      .then(() => this.#outbox.identify(who))
      .then(() => this.#outbox.restart())
  }

  // --- the state

  get state(): ConversationState {
    this.#state ??= reuseUnchanged(this.#told, this.#computeState())
    return this.#state
  }

  /** As a list shows it; undefined until the first answer. */
  get row(): InboxRow | undefined {
    if (!this.#view) return undefined
    this.#line = reuseUnchanged(this.#line, rowFromConversation(this.#view, this.#log.events, this.#myRead))
    return this.#line
  }

  /** The last event without a gap before it; undefined: nothing is known yet. */
  get head(): number | undefined {
    return this.#log.cursor
  }

  get isMine(): boolean {
    if (!this.#view) return this.#isFollowed
    return this.#view.state === 'open' && this.#view.agent === this.#options.me
  }

  /** Undefined until that is known. */
  get isEncrypted(): boolean | undefined {
    return countOpenKeys(this.#log.events) > 0 || (this.#view ? this.#view.encrypted === true : undefined)
  }

  /** Somebody looks at it, has it, or has written what is not there yet. */
  get isNeeded(): boolean {
    return this.isMine || this.hasListeners || this.#outbox.unsent.length > 0
  }

  /** The node tells what happens in it, so it is this agent's, whatever else is known. */
  follow(): void {
    this.#isFollowed = true
  }

  #computeState(): ConversationState {
    const { unsent, failed } = this.#outbox
    const { me, base } = this.#options
    const events = this.#log.events
    const theirRead = Math.max(this.#theirRead, this.#view?.visitor_cursor.read ?? 0)
    const theirReceived = Math.max(this.#theirReceived, this.#view?.visitor_cursor.received ?? 0)
    return {
      session: this.session,
      view: this.#view,
      items: buildTimeline({
        events,
        unsent,
        failed,
        me,
        base: base(),
        theirRead,
        theirReceived,
        link: this.#view?.link,
      }),
      hasEarlier: this.#log.first > 1,
      isLoading: this.#loadingEarlier !== null,
      isGone: this.#isGone,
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
      // A list shows what the log does not: how much is unread.
      this.#options.onChange(this)
      if (state === this.#told) return
      this.#told = state
      this.notify(() => state)
    })
  }

  // --- what the server has

  /** Asks for everything that is not here yet. Resolves when the screen equals the server's truth, or will later. */
  refresh(): Promise<void> {
    if (this.#refreshing) this.#isOutdated = true
    this.#refreshing ??= this.#refresh().finally(() => {
      this.#refreshing = null
    })
    return this.#refreshing
  }

  async #refresh() {
    do {
      this.#isOutdated = false
      try {
        const isFirst = !this.#view
        const view = await this.#options.api.get<ConversationView>(`conversations/${this.session}`)
        // The socket may have overtaken the response.
        this.#view = this.#log.events.filter(({ seq }) => seq > view.head).reduce(applyEvent, view)
        if (isFirst) this.wake()
        this.#myRead = Math.max(this.#myRead, this.isMine ? this.#view.agent_cursor.read : 0)
        await this.#catchUp(this.#view.head)
        await this.#renewFiles()
        this.#isGone = false
      } catch (error) {
        this.#isGone = error instanceof ApiError && !error.isTemporary
        if (!this.#isGone) this.#refreshLater(AGAIN_MS)
      }
      this.#changed()
    } while (this.#isOutdated)
  }

  async #catchUp(head: number) {
    while ((this.#log.cursor ?? -1) < head) {
      const { cursor } = this.#log
      const events = await this.#fetchPage(cursor === undefined ? `limit=${PAGE}` : `after=${cursor}&limit=${PAGE_MAX}`)
      for (const event of events) {
        if (cursor !== undefined && !this.#log.get(event.seq)) this.#botStream.handleEvent(event)
        this.#log.push(event)
      }
      // A session in which nothing has happened.
      if (events.length === 0) break
    }
  }

  /** Addresses of files are good for an hour, and this page is open all day. */
  async #renewFiles() {
    if (!this.hasOldFiles) return
    this.#log.addHistory(await this.#fetchPage(`limit=${PAGE_MAX}`))
    this.#filesAt = Date.now()
  }

  get hasOldFiles(): boolean {
    const isOld = Date.now() - this.#filesAt > FILES_FRESH_MS
    return isOld && this.#log.events.some(({ attachments }) => attachments?.length)
  }

  async #fetchPage(query: string): Promise<SessionEvent[]> {
    const path = `conversations/${this.session}/events?${query}`
    const { api, encryption } = this.#options
    const { events } = await api.get<{ events: SessionEvent[] }>(path)
    // A message from another session must fail to decrypt here.
    return decryptAll(
      events.map(event => ({ ...event, session: this.session })),
      encryption.decrypt,
    )
  }

  /** Retries the messages that this device had no key for, and hides those whose key it has lost. */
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

  #refreshLater(wait = LOOK_AFTER_MS) {
    clearTimeout(this.#refreshTimer)
    this.#refreshTimer = setTimeout(() => void this.refresh(), wait)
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

  /** Loads the history back to this event. Returns the seq of the message that the event is, or that it changes. */
  async loadBackTo(seq: number): Promise<number> {
    if ((this.#log.cursor ?? 0) < seq) await this.refresh()
    for (let first = 0; this.#log.first > seq && this.#log.first !== first; ) {
      first = this.#log.first
      await this.loadEarlier()
    }
    const of = this.#log.get(seq)?.of
    return of !== undefined && of < seq ? this.loadBackTo(of) : seq
  }

  /** The number of the conversation that is open, or was last; null when that cannot be told now. */
  async lastConversation(): Promise<number | null> {
    if (this.#view?.conversation) return this.#view.conversation
    await this.refresh()
    if (this.#log.first > 1) await this.loadBackTo(1)
    return this.#view?.conversation ?? (lastConversation(this.#log.events) || null)
  }

  // --- what the socket brings

  push(event: SessionEvent): void {
    if (event.from?.kind === 'visitor') this.#setVisitorDraft(null)
    if (event.seq > (this.#log.cursor ?? 0)) this.#botStream.handleEvent(event)
    // What lies between was not this agent's, so nobody told it.
    const isWhole = this.#log.push(event)
    if (isWhole && this.#view) this.#view = applyEvent(this.#view, event)
    const changesLimits = this.#view?.link && (event.delivery || event.from?.kind === 'visitor')
    if (!isWhole || needsRefresh(event) || changesLimits || !this.#view) this.#refreshLater()
    this.#changed()
  }

  handleFrame({ cursor, typing, presence }: ServerFrame): void {
    if (cursor?.from.kind === 'visitor') {
      this.#theirRead = Math.max(this.#theirRead, cursor.read ?? 0)
      this.#theirReceived = Math.max(this.#theirReceived, cursor.received ?? 0)
    } else if (cursor) this.#myRead = Math.max(this.#myRead, cursor.read ?? 0)
    if (typing?.from.kind === 'visitor') {
      this.#setVisitorDraft(typing.on ? (typing.draft ?? '') : null)
    }
    if (typing) this.#botStream.handleTyping(typing)
    if (presence?.who.kind === 'visitor') this.#isVisitorOnline = presence.online
    this.#changed()
  }

  #setVisitorDraft(draft: string | null) {
    clearTimeout(this.#lapse)
    this.#visitorDraft = draft
    if (draft === null) return
    this.#lapse = setTimeout(() => {
      this.#visitorDraft = null
      this.#changed()
    }, TYPING_LAPSES_MS)
  }

  /** The network has come back: nothing is on its way any more. */
  wake(): void {
    this.#outbox.restart()
    for (const uploads of Object.values(this.#uploads)) uploads.wake()
  }

  // --- what the agent does

  /** False when there is nothing to send, or it is too long: then it is still the composer's. */
  sendMessage(
    text: string,
    { files = [], replyTo }: { files?: readonly string[]; replyTo?: number | undefined } = {},
  ): boolean {
    if (isTooLong(text) || files.length > FILES_MAX) return false
    const sent = this.#uploads.reply.take(files)
    if (!text.trim() && !sent.length) return false
    this.#typedAt = 0
    const body: SendBody = { text }
    if (sent.length) body.attachments = sent.map(({ id }) => id)
    if (replyTo) body.reply_to = replyTo
    this.#outbox.add(body, sent)
    return true
  }

  sendNote(text: string, mentions: readonly string[] = [], files: readonly string[] = []): boolean {
    if (isTooLong(text) || files.length > FILES_MAX) return false
    const sent = this.#uploads.note.take(files)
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

  /** Queues a message again that the platform did not deliver. */
  async resend(seq: number): Promise<void> {
    await this.#options.api.write('POST', `conversations/${this.session}/resend`, { seq })
    await this.refresh()
  }

  /** Sends the channel's approved message, which is allowed after the reply window. */
  async sendTemplate(): Promise<void> {
    await this.#options.api.write('POST', `conversations/${this.session}/template`)
  }

  /** Everything else that is kept with the messages. */
  sendAction(body: Pick<SendBody, 'edit' | 'recall' | 'react' | 'label' | 'snooze' | 'reopen'>): void {
    this.#outbox.add(body)
  }

  /** Sends a message again that was refused. */
  retry(key: string): void {
    const entry = this.#outbox.discard(key)
    if (entry) this.#outbox.add(entry.body, entry.files)
  }

  /** Resolves once nothing of what was written is on its way. */
  async whenSent(): Promise<void> {
    while (this.#outbox.unsent.length) await new Promise(resolve => setTimeout(resolve, SENT_LOOK_MS))
  }

  /** Resolves once the agent has the conversation; false: they do not get it just now. */
  async whenMine(): Promise<boolean> {
    const until = Date.now() + MINE_WITHIN_MS
    while (!this.isMine && Date.now() < until) await new Promise(resolve => setTimeout(resolve, SENT_LOOK_MS))
    return this.isMine
  }

  discard(key: string): void {
    this.#outbox.discard(key)
  }

  upload(mode: Mode, file: File): string {
    const key = randomId(12)
    this.#uploads[mode].add(key, file)
    return key
  }

  cancelUpload(key: string): void {
    for (const uploads of Object.values(this.#uploads)) uploads.cancel(key)
  }

  setTyping(isTyping: boolean): void {
    if (!this.isMine || (isTyping && Date.now() - this.#typedAt < TYPING_EVERY_MS)) return
    this.#typedAt = isTyping ? Date.now() : 0
    this.#options.ask('typing', { session: this.session, on: isTyping })
  }

  /** Everything that is there was seen. */
  markRead(): void {
    const { cursor } = this.#log
    if (!cursor || !this.isMine || this.#myRead >= cursor) return
    this.#myRead = cursor
    this.#options.ask('cursor', { session: this.session, received: cursor, read: cursor })
    this.#changed()
  }

  stop(): void {
    this.#botStream.clear()
    clearTimeout(this.#lapse)
    clearTimeout(this.#refreshTimer)
  }

  #handleAck({ body, files, sealed }: OutboxEntry, { seq, ts, text }: NonNullable<ServerFrame['ack']>) {
    const own = ownEvent(body, { session: this.session, seq, ts }, this.#options.me, files)
    const event = withStoredText({ ...own, encrypted: sealed?.encrypted }, text)
    // What an earlier page left may be acked before anything else is here: then the log must not begin with it.
    if (this.#log.cursor === undefined) this.#refreshLater(0)
    else if (!this.#log.get(seq)) this.push(event)
  }
}

const isTooLong = (text: string) => new TextEncoder().encode(text).length > TEXT_BYTES_MAX

/** The event that comes of a send of this agent. */
function ownEvent(
  { text, reply_to, note, edit, recall, react, label, snooze, reopen }: SendBody,
  place: { session: string; seq: number; ts: number },
  me: string,
  attachments: OutboxEntry['files'],
): SessionEvent {
  const head = { ...place, from: { kind: 'agent', id: me } as const }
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
