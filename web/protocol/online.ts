// Manages all communication with the nodes. It is loaded after the first render, which does not need it.
import { findLast } from '../ui/list.ts'
import { Connection } from './connection.ts'
import { type DraftEvents, DraftFiles } from './draft-files.ts'
import { decryptFrame } from './end-to-end/events.ts'
import { VisitorEncryption } from './end-to-end/visitor.ts'
import { Fallback } from './fallback.ts'
import type { ServerFrame, SessionEvent } from './frames.ts'
import { LinkedChats } from './linked-chats.ts'
import { onNetworkChange } from './network.ts'
import type { Account, OutboxEntry, OutboxEvents } from './outbox.ts'
import { Profile } from './profile.ts'
import { type SendRequest, Session } from './session.ts'
import { SignIn, type SignInOptions } from './sign-in.ts'
import type { Agent, ChatState, SiteInfo } from './state.ts'
import { withStoredText } from './stored-text.ts'
import { buildTimeline, eventOf } from './timeline.ts'
import type { Connect } from './transport.ts'
import { LARGE_FILE_BYTES_MAX, Uploads } from './uploads.ts'
import { VisitorApi } from './visitor-api.ts'

export { loadGreeting, reportConversion } from './experiments.ts'
export { reportEvents } from './host-events.ts'
// The first screen needs none of these, so they load with this module.
export { chooseStore } from './host-nodes.ts'
export { clearVisitor } from './logout.ts'
export { withoutSecrets } from './page-url.ts'
export { userOf } from './sign-in.ts'

/** Nodes accept drafts of up to 1,024 bytes. */
const DRAFT_CHARS_MAX = 256
const TYPING_INTERVAL_MS = 1000

export interface OnlineOptions extends SignInOptions {
  siteInfo(): SiteInfo
  fingerprint?: string
  storage?: 'device' | 'memory'
  connect?: Connect
}

export interface OnlineEvents extends DraftEvents {
  /** Called for each new event in the session. */
  onLive(event: SessionEvent): void
  /** Loads the site's settings again. */
  loadSite(): void
  /** Called when the draft belongs to a user who has left this device. */
  onUserLeft(): void
}

export class Online {
  readonly api: VisitorApi
  readonly profile: Profile
  readonly uploads: Uploads
  readonly files: DraftFiles
  readonly signIn: SignIn
  session: Session | null = null
  status: ChatState['connection'] = 'idle'
  #options: OnlineOptions
  #events: OnlineEvents
  #fallback: Fallback
  #encryption: VisitorEncryption
  #hasWaitingUploads = false
  #connection: Connection
  #stopNetwork = () => {}
  /** Whether a connection has subscribed to this session. Until then, it may still have the previous token. */
  #isWelcomed = false
  #isEnding = false
  #wantsHandoff = false
  #requestedBefore = 0
  /** The team that the host page selected, until its ID is known. */
  #team: string | null | undefined
  #typingTimer: ReturnType<typeof setTimeout> | undefined
  #linkedChats: LinkedChats | undefined
  /** The last assignment or end of a conversation when this connection read the address. */
  #addressReadFor: string | undefined
  #rating: { score: number; comment?: string } | null = null

  constructor(options: OnlineOptions, events: OnlineEvents) {
    const { nodes, site, store, outbox, storage } = options
    this.#options = options
    this.#events = events
    this.api = new VisitorApi(nodes, site)
    this.#encryption = new VisitorEncryption({
      ...options,
      session: () => this.session,
      send: (body, onResponse) => this.request('send', body, onResponse),
      onChange: events.onChange,
    })
    this.#fallback = new Fallback({
      mayStore: () => this.profile.isPersistent && storage !== 'memory',
      onBetterTransport: () => this.#connection.restartWhenIdle(),
    })
    let helloToken: string | undefined
    this.#connection = new Connection(nodes, options.connect ?? this.#fallback.connect, {
      hello: () => {
        const { device, who } = outbox.sender
        const resume = who?.session === this.session?.id ? this.#heads() : []
        helloToken = who?.token
        return { token: helloToken ?? '', device, ...(resume.length && { resume }) }
      },
      heads: () => this.#heads(),
      onWelcome: ({ sessions }) => this.#handleWelcome(sessions),
      onPush: frame => this.#handleFrame(frame),
      decrypt: frame => decryptFrame(frame, this.#encryption.decrypt),
      onUnauthorized: () => {
        // A sign-in changes the sender before it reconnects. The old token's revocation must not log the user out.
        if (helloToken === outbox.sender.who?.token) void this.signIn.handleUnauthorized()
        else this.#connect()
      },
      onStatus: status => this.#setStatus(status),
    })
    this.profile = new Profile(store, site, {
      request: this.request,
      keepsFacts: () => !!options.siteInfo().keepsFacts,
      mailStatus: () => this.#mailStatus(),
      onChange: events.onChange,
    })
    this.uploads = new Uploads(
      () => this.#uploadTarget(),
      events.onChange,
      () => options.siteInfo().fileBytesMax ?? LARGE_FILE_BYTES_MAX,
    )
    this.files = new DraftFiles(store, site, this.uploads, events)
    this.signIn = new SignIn(options, {
      api: this.api,
      profile: this.profile,
      session: () => this.session,
      show: account => this.#showSession(account),
      connect: () => this.#connect(),
      onUserLeft: () => this.#discardUnsent(),
      onStatus: status => this.#setStatus(status),
      onChange: events.onChange,
    })
  }

  get account(): Account | null {
    return this.signIn.account
  }

  #uploadTarget() {
    const { isEncrypted } = this.#encryption
    this.#hasWaitingUploads ||= isEncrypted === undefined
    if (!this.account || isEncrypted === undefined) return null
    return { base: this.#connection.base, token: this.account.token, session: this.account.session, isEncrypted }
  }

  /** Restores the stored visitor, and adopts the unsent messages and files of closed pages. */
  async start(): Promise<void> {
    this.#stopNetwork = onNetworkChange(slept_ms => this.#connection.wake(slept_ms))
    const { linkToken, logIn, outbox } = this.#options
    const loading = [this.profile.load(), outbox.adopt(), this.files.adopt(), this.#encryption.load()]
    const ready = this.signIn.start(Promise.all(loading))
    this.#events.onChange()
    await ready
    if (linkToken || logIn || outbox.unsent.length || this.uploads.list.length) this.activate()
  }

  stop(): void {
    this.signIn.stop()
    this.#stopNetwork()
    clearTimeout(this.#typingTimer)
    this.profile.stop()
    this.session?.stop()
    this.#linkedChats?.stop()
    this.#connection.close()
  }

  /** Called when the network is back or the page is visible again. */
  wake(): void {
    this.#connection.wake()
    this.uploads.wake()
    void this.#options.outbox.adopt()
    // Another tab may have created or identified the visitor in the meantime.
    void this.signIn.followOtherTab()
  }

  request: SendRequest = (verb, body, onResponse) => this.#connection.request(verb, body, onResponse)

  send: OutboxEvents['request'] = (body, onResponse) =>
    this.#connection.isReady && this.signIn.maySend && this.#encryption.gate.request(body, onResponse)

  /** Called when the draft has changed. An empty one is reported immediately. */
  typing(): void {
    if (this.#events.draft()) this.#typingTimer ??= setTimeout(() => this.#sendTyping(), TYPING_INTERVAL_MS)
    else this.#sendTyping()
  }

  /** Agents see the draft only if the site has turned that on, and the chat is known not to be encrypted. */
  #sendTyping() {
    clearTimeout(this.#typingTimer)
    this.#typingTimer = undefined
    const text = this.#events.draft()
    const isShown = this.#options.siteInfo().appearance.typing_preview && this.#encryption.isEncrypted === false
    const draft = isShown && [...text].slice(0, DRAFT_CHARS_MAX).join('')
    if (this.session) this.request('typing', { session: this.session.id, on: text !== '', ...(draft && { draft }) })
  }

  /** Reconnects, to change the sender or to fetch missed events. */
  restart(): void {
    this.#connection.restart()
  }

  // --- The account

  /** Called when the visitor acts. Creates the visitor if necessary, and allows the device to store their data. */
  activate(): void {
    if (!this.profile.isPersistent) {
      this.profile.isPersistent = true
      this.profile.save()
      this.#fallback.store()
      void this.signIn.saveEarlyAccount()
    }
    void this.signIn.ensureVisitor()
  }

  logout(): Promise<void> {
    this.#fallback.clearStored()
    this.files.clear()
    return this.signIn.logout()
  }

  #showSession(account: Account | null) {
    if (!account) this.#connection.close()
    if (account?.session === this.session?.id) return
    this.session?.stop()
    const { onChange } = this.#events
    const onLive = (event: SessionEvent) => this.#isHidden || this.#handleLiveEvent(event)
    const events = { request: this.request, onChange, onLive, onGap: () => this.restart() }
    this.session = account && new Session(account.session, events)
    this.#isWelcomed = false
    this.#resetLinkedChats()
  }

  #handleLiveEvent(event: SessionEvent) {
    // The assigned agent is not in the loaded list, so reload it to get their name and picture.
    const { agents } = this.#options.siteInfo()
    if (event.kind === 'assigned' && agents.length && !agents.some(({ agent }) => agent === event.agent))
      this.#events.loadSite()
    this.#events.onLive(event)
  }

  #resetLinkedChats() {
    this.#linkedChats?.stop()
    this.#linkedChats = new LinkedChats({
      request: this.request,
      stored: () => this.signIn.earlier,
      deleteStored: () => void this.signIn.saveEarlier(undefined),
      onChange: this.#events.onChange,
    })
  }

  #connect() {
    this.restart()
    this.#connection.open()
    this.uploads.wake()
    this.#events.onChange()
  }

  /** The next person on this device must not read or send what the previous user has not sent. */
  #discardUnsent() {
    this.files.clear()
    this.#isEnding = this.#wantsHandoff = false
    this.#rating = null
    this.#events.onUserLeft()
  }

  /** An anonymous chat stays on the device after a refused identity, so that a valid one can still merge it. */
  get #isHidden(): boolean {
    return this.signIn.refused === 'identity_refused'
  }

  // --- Actions

  transcript(format: 'html' | 'json'): Promise<Blob> {
    return this.api.transcript(this.account?.token ?? '', format)
  }

  async canMailTranscript(): Promise<boolean> {
    return (await this.#mailStatus()).can_email
  }

  #mailStatus() {
    return this.api.mailStatus(this.account?.token ?? '')
  }

  mailTranscript(): Promise<'sent' | 'no_address' | 'later'> {
    return this.api.mailTranscript(this.account?.token ?? '')
  }

  setTeam(team: string | null): void {
    this.#team = team
    this.applyTeam()
  }

  /** Call it when the site's teams have loaded, because a name cannot be resolved before that. */
  applyTeam(): void {
    if (this.#team === undefined) return
    const wanted = this.#team?.trim().toLowerCase() || null
    const isId = !wanted || /^t\d+$/.test(wanted)
    const team = isId ? wanted : this.#options.siteInfo().teams.find(({ name }) => name.toLowerCase() === wanted)?.team
    if (team === undefined) return
    this.#team = undefined
    this.profile.setTeam(team)
    this.#events.onChange()
  }

  attach(key: string, file: File): void {
    this.activate()
    this.files.add(key, file)
  }

  dismissCard({ card, items }: ChatState): void {
    const of = items.find(({ key }) => key === card?.key)?.seq
    if (card?.kind === 'invitation' && of) this.#options.outbox.add({ decline: { of } })
    this.session?.markRead()
  }

  end(): void {
    this.#isEnding = true
    this.runDeferred()
  }

  handOff(): void {
    this.#wantsHandoff = true
    this.runDeferred()
  }

  rate(score: number, comment?: string): void {
    this.#rating = { score, ...(comment && { comment }) }
    this.runDeferred()
  }

  /** Runs the actions that wait until all messages are acked, or until the conversation's number is known. */
  runDeferred(): void {
    const { session } = this
    const { outbox } = this.#options
    void this.#encryption.checkSite()
    this.files.update()
    if (!session) return
    this.#gateTriggers()
    if (this.#isWelcomed) this.#loadRelated(session)
    if (this.#hasWaitingUploads && this.#encryption.isEncrypted !== undefined) {
      this.#hasWaitingUploads = false
      this.uploads.wake()
    }
    if (this.#isEnding && !outbox.unsent.length) {
      this.#isEnding = false
      session.end()
    }
    if (this.#wantsHandoff && !outbox.unsent.length) {
      this.#wantsHandoff = false
      session.handOff()
    }
    if (!this.#rating || !session.hasHistory) return
    const { first } = session.log
    if (first > 1) {
      // If a page of history fails to load, it is requested again on the next connection.
      if (first !== this.#requestedBefore && this.status === 'online') void session.load()
      this.#requestedBefore = first
      return
    }
    // The conversation's number is counted from the session's first event.
    const conversation = this.#buildTimeline(id => ({ agent: id, name: null, picture: null })).count
    const rate = { conversation, ...this.#rating }
    this.#rating = null
    outbox.add({ rate })
  }

  /** Loads the chats from before sign-ins, and the address. */
  #loadRelated({ log, hasHistory }: Session) {
    const { events } = log
    // Only the device that wrote an encrypted chat has its keys.
    if (this.account?.user !== undefined) this.#linkedChats?.load(events, this.#encryption.isEncrypted === false)
    // A visitor without any event has not been asked for an address. An agent may have changed it by the next step.
    const step = `${findLast(events, ({ kind }) => kind === 'assigned' || kind === 'closed')?.seq}`
    if (!hasHistory || !events.length || step === this.#addressReadFor) return
    this.#addressReadFor = step
    void this.profile.loadAddress()
  }

  /** Computes the part of the state that derives from the session. */
  computeState(agentOf: (id: string) => Agent) {
    const { session, account, status } = this
    const { refused, isUnavailable } = this.signIn
    if (this.#isHidden) return { refused }
    const { count: _, ...timeline } = this.#buildTimeline(agentOf)
    const conversation = timeline.conversations.at(-1) ?? null
    return {
      ...timeline,
      connection: status,
      refused: this.#encryption.isStopped ? ('encryption' as const) : refused,
      isEncrypted: this.#encryption.isEncrypted,
      isUnavailable,
      visitor: account && { visitor: account.visitor, session: account.session },
      isIdentified: account?.user !== undefined,
      ...this.profile.addressOf(account?.session, account?.user !== undefined),
      team: this.profile.team,
      hasEarlier: (session?.log.first ?? 1) > 1,
      isLoadingEarlier: session?.isLoading ?? false,
      uploads: this.uploads.list,
      isSendPending: this.files.isSendPending,
      conversation,
      queue: conversation?.state === 'waiting' ? (session?.queue ?? null) : null,
      typing: session?.typing ? agentOf(session.typing) : null,
      botDraft: conversation?.state === 'bot' ? (session?.botStream.draft ?? null) : null,
      isAgentOnline: session?.isAgentOnline ?? null,
    }
  }

  #buildTimeline(agentOf: (id: string) => Agent) {
    const { session } = this
    const { unsent, failed } = this.#options.outbox
    const isOwn = ({ who }: OutboxEntry) => who?.user === undefined || who.user === this.account?.user
    const events = session?.log.events ?? []
    return buildTimeline({
      earlier: this.#linkedChats?.histories(events) ?? [],
      events,
      typingBot: session?.bot,
      unsent: unsent.filter(isOwn),
      failed: failed.filter(isOwn),
      agentOf,
      teamOf: key => this.profile.teamOf(key),
      base: this.#connection.base,
      theirRead: session?.theirRead ?? 0,
      myRead: session?.myRead ?? null,
      now: Date.now(),
    })
  }

  // --- Frames

  handleAck({ body, cid, files, sealed }: OutboxEntry, ack: NonNullable<ServerFrame['ack']>): void {
    const event = { ...eventOf(body, { ...ack, cid }, files), encrypted: sealed?.encrypted }
    this.#handleFrame({ event: withStoredText(event, ack.text) })
  }

  #handleFrame(frame: ServerFrame) {
    const { event, triggers } = frame
    if (triggers) {
      this.profile.triggers.set(triggers)
      this.#gateTriggers()
    } else if (!event) this.session?.handleFrame(frame)
    else {
      // Erasing a visitor also erases the history of their merged anonymous sessions.
      if (event.kind === 'erased') {
        void this.signIn.saveEarlier(undefined)
        this.#resetLinkedChats()
      }
      if (event.session === this.session?.id) this.session.push(event)
      if (event.cid) this.#options.outbox.settle(event.cid)
    }
  }

  /** Pauses triggers until the visitor's read cursor is known. No trigger fires on a page with an unread reply. */
  #gateTriggers() {
    const { triggers } = this.profile
    const { hasHistory, myRead = null, log } = this.session ?? {}
    const isKnown = hasHistory === true && myRead !== null
    const hasUnreadReply =
      isKnown &&
      log?.events.some(({ kind, from, seq }) => seq > myRead && kind === 'message' && from?.kind !== 'visitor')
    if (hasUnreadReply) triggers.stop()
    triggers.setPaused(!isKnown || hasUnreadReply === true || this.#isHidden)
  }

  #heads() {
    const { id = '', log } = this.session ?? {}
    return log?.cursor === undefined ? [] : [{ session: id, seq: log.cursor }]
  }

  #handleWelcome(sessions: readonly { session: string; head: number }[]) {
    this.#requestedBefore = 0
    this.#addressReadFor = undefined
    this.#linkedChats?.handleWelcome()
    const current = sessions.find(({ session }) => session === this.session?.id)
    if (current) {
      this.profile.handleWelcome(current.session)
      this.session?.handleWelcome(current.head)
      this.#isWelcomed = true
      this.#events.onChange()
    }
    this.#options.outbox.restart()
  }

  #setStatus(status: ChatState['connection']) {
    this.status = status
    this.#events.onChange()
  }
}
