// Manages the visitor's identity and all communication with the nodes. It is loaded after the first render, which does
// not need it.
import { AccountStore } from './account-store.ts'
import { ApiError, retryAfterMs } from './api.ts'
import type { AccountBackup } from './chat.ts'
import { Connection } from './connection.ts'
import { decryptFrame } from './end-to-end/events.ts'
import { VisitorEncryption } from './end-to-end/visitor.ts'
import { Fallback } from './fallback.ts'
import type { ServerFrame, SessionEvent } from './frames.ts'
import { clearVisitor } from './logout.ts'
import { type MergedHistory, unloadedMerge } from './merged-history.ts'
import { onNetworkChange } from './network.ts'
import type { Account, Outbox, OutboxEntry, OutboxEvents } from './outbox.ts'
import { Profile } from './profile.ts'
import { HISTORY_PAGE, type SendRequest, Session } from './session.ts'
import type { Agent, ChatState, Identity, SiteInfo } from './state.ts'
import type { Store } from './store.ts'
import { withStoredText } from './stored-text.ts'
import { buildTimeline, eventOf } from './timeline.ts'
import type { Connect } from './transport.ts'
import { FILE_BYTES_MAX, LARGE_FILE_BYTES_MAX, Uploads } from './uploads.ts'
import { VisitorApi } from './visitor-api.ts'
import { withLock } from './with-lock.ts'

export { loadGreeting, reportConversion } from './experiments.ts'
export { reportEvents } from './host-events.ts'
// The first screen needs none of these, so they load with this module.
export { chooseStore } from './host-nodes.ts'
export { clearVisitor }

const RETRY_MS = 2000
/** Nodes accept drafts of up to 1,024 bytes. */
const DRAFT_CHARS_MAX = 256
const LONG_WAIT_MS = 10_000
const OUTBOX_POLL_MS = 100
/** How often a sign-in checks whether the anonymous history has loaded, before it continues without it. */
const HISTORY_POLLS_MAX = 30
/** How often a tab whose anonymous token was revoked checks whether another tab has signed in. */
const SIGN_IN_POLLS_MAX = 30
const sleep = (ms: number) => new Promise(resolve => setTimeout(resolve, ms))
const retryDelayMs = async (error: unknown) =>
  (error instanceof ApiError && retryAfterMs(await error.problem())) || RETRY_MS

/** A node with a full disk or quota returns `overloaded` with a long delay. A short delay means a load peak. */
async function isLongOverload(error: unknown): Promise<boolean> {
  const problem = error instanceof ApiError ? await error.problem() : {}
  return problem.error?.code === 'overloaded' && (retryAfterMs(problem) ?? 0) >= LONG_WAIT_MS
}

export interface OnlineOptions {
  nodes: readonly string[]
  site: string
  store: Store
  outbox: Outbox
  siteInfo(): SiteInfo
  fingerprint?: string
  storage?: 'device' | 'memory'
  connect?: Connect
  backup?: AccountBackup
  linkToken?: string
  logIn?: (api: VisitorApi) => Promise<Account>
}

export interface OnlineEvents {
  onChange(): void
  /** Called for each new event in the session. */
  onLive(event: SessionEvent): void
  /** Called when the draft belongs to a user who has left this device. */
  onUserLeft(): void
}

export class Online {
  readonly api: VisitorApi
  readonly profile: Profile
  readonly uploads: Uploads
  session: Session | null = null
  status: ChatState['connection'] = 'idle'
  refused: ChatState['refused'] = null
  account: Account | null = null
  #options: OnlineOptions
  #events: OnlineEvents
  #accounts: AccountStore
  #fallback: Fallback
  #encryption: VisitorEncryption
  #hasWaitingUploads = false
  #connection: Connection
  #stopNetwork = () => {}
  #identity: Identity | undefined
  #ready: Promise<void> | null = null
  #pendingVisitor: Promise<void> | null = null
  #retryTimer: ReturnType<typeof setTimeout> | undefined
  #isEnding = false
  #wantsHandoff = false
  #isUnavailable = false
  #isSavingAccount = false
  #holdsMessages = false
  /** The last `identify` call, until it settles. Never rejects. */
  #identifying: Promise<void> | null = null
  /** The last request that verified an identity, until its account is in use. Never rejects. */
  #signingIn: Promise<void> | undefined
  /** Counts logouts. A response to a request from before a logout must not log the visitor in again. */
  #logouts = 0
  #requestedBefore = 0
  #earlier: MergedHistory | undefined
  #requestedEarlier: string | undefined
  #rating: { score: number; comment?: string } | null = null

  constructor(options: OnlineOptions, events: OnlineEvents) {
    const { nodes, site, store, outbox, storage } = options
    this.#options = options
    this.#events = events
    if (options.linkToken === '') this.refused = 'link_expired'
    this.api = new VisitorApi(nodes, site)
    this.#accounts = new AccountStore(store, site, options.backup)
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
    this.#connection = new Connection(nodes, options.connect ?? this.#fallback.connect, {
      hello: () => {
        const { device, who } = outbox.sender
        const resume = who?.session === this.session?.id ? this.#heads() : []
        return { token: who?.token ?? '', device, ...(resume.length && { resume }) }
      },
      heads: () => this.#heads(),
      onWelcome: ({ sessions }) => this.#handleWelcome(sessions),
      onPush: frame => this.#handleFrame(frame),
      decrypt: frame => decryptFrame(frame, this.#encryption.decrypt),
      onUnauthorized: () => void this.#handleUnauthorized(),
      onStatus: status => this.#setStatus(status),
    })
    this.profile = new Profile(store, site, { request: this.request, keepsFacts: () => !!options.siteInfo().keepsFacts })
    this.uploads = new Uploads(
      () => this.#uploadTarget(),
      events.onChange,
      () => {
        const { isLoaded, fileBytesMax = FILE_BYTES_MAX } = options.siteInfo()
        return isLoaded ? fileBytesMax : LARGE_FILE_BYTES_MAX
      },
    )
  }

  #uploadTarget() {
    const { isEncrypted } = this.#encryption
    this.#hasWaitingUploads ||= isEncrypted === undefined
    if (!this.account || isEncrypted === undefined) return null
    return { base: this.#connection.base, token: this.account.token, isEncrypted }
  }

  /** Restores the stored visitor, and adopts the unsent messages of closed pages. */
  async start(): Promise<void> {
    this.#stopNetwork = onNetworkChange(slept_ms => this.#connection.wake(slept_ms))
    this.#ready = this.#resume()
    this.#events.onChange()
    await this.#ready
    const { linkToken, logIn, outbox } = this.#options
    if (linkToken || logIn || outbox.unsent.length) this.activate()
  }

  async #resume(): Promise<void> {
    const [account, earlier] = await Promise.all([
      this.#accounts.restore(),
      this.#readStoredEarlier(),
      this.profile.load(),
      this.#options.outbox.adopt(),
      this.#encryption.load(),
    ])
    this.#earlier = earlier
    if (!account) return
    this.profile.isPersistent = true
    await this.#setAccount(account)
  }

  stop(): void {
    this.#ready = null
    this.#stopNetwork()
    clearTimeout(this.#retryTimer)
    this.profile.triggers.stop()
    this.session?.stop()
    this.#connection.close()
  }

  /** Called when the network is back or the page is visible again. */
  wake(): void {
    this.#connection.wake()
    this.uploads.wake()
    void this.#options.outbox.adopt()
    // Another tab may have created or identified the visitor in the meantime.
    void this.#followOtherTab()
  }

  /** Switches to the stored account if it is another one. Returns the account that was stored. */
  async #followOtherTab(): Promise<Account | undefined> {
    const logouts = this.#logouts
    const account = await this.#accounts.load()
    const isNew = () => logouts === this.#logouts && account?.session !== this.account?.session
    if (account?.user && this.#isAnonymous && isNew()) {
      // That tab has stored the user's facts, and the messages from before the sign-in.
      const [earlier] = await Promise.all([this.#readStoredEarlier(), this.profile.useStoredFacts()])
      if (isNew()) this.#earlier = earlier
    }
    if (account && isNew()) await this.#setAccount(account)
    return account
  }

  request: SendRequest = (verb, body, onResponse) => this.#connection.request(verb, body, onResponse)

  send: OutboxEvents['request'] = (body, onResponse) =>
    this.#connection.isReady &&
    !this.#isSavingAccount &&
    !this.#holdsMessages &&
    this.#encryption.gate.request(body, onResponse)

  /** Agents see the draft, unless the chat may be encrypted. */
  sendTyping(text: string): void {
    const draft = this.#encryption.isEncrypted === false && [...text].slice(0, DRAFT_CHARS_MAX).join('')
    if (this.session) this.request('typing', { session: this.session.id, on: text !== '', ...(draft && { draft }) })
  }

  /** Reconnects, to change the sender or to fetch missed events. */
  restart(): void {
    this.#connection.restart()
  }

  // --- Identity

  /** Called when the visitor acts. Creates the visitor if necessary, and allows the device to store their data. */
  activate(): void {
    if (!this.profile.isPersistent) {
      this.profile.isPersistent = true
      this.profile.save()
      this.#fallback.store()
      if (this.account) void this.#saveEarlyAccount(this.account)
    }
    void this.ensureVisitor()
  }

  /** Messages wait for this write. Otherwise a page that unloads right after sending would lose its conversation. */
  async #saveEarlyAccount(account: Account): Promise<void> {
    this.#isSavingAccount = true
    await this.#accounts.save(account)
    this.#isSavingAccount = false
    this.#options.outbox.flush()
  }

  /**
   * Connects before the visitor acts. Waits for a pending `identify`, so that no anonymous visitor replaces its user.
   */
  async connectEarly(): Promise<void> {
    await this.#identifying
    await this.ensureVisitor()
  }

  /** The visitor's account, once it is restored and any pending request for one has finished. */
  async currentAccount(): Promise<Account | null> {
    await this.#ready
    await this.#identifying
    await this.#pendingVisitor
    return this.account
  }

  /** Creates a visitor unless one exists. */
  ensureVisitor(): Promise<void> {
    this.#pendingVisitor ??= this.#findOrCreateVisitor().finally(() => {
      this.#pendingVisitor = null
    })
    return this.#pendingVisitor
  }

  /** Uses the visitor that another tab has stored, or creates one. */
  async #findOrCreateVisitor(): Promise<void> {
    const logouts = this.#logouts
    await this.#ready
    if (!this.#ready || this.account || logouts !== this.#logouts || this.refused === 'link_expired') return
    clearTimeout(this.#retryTimer)
    this.#setStatus('connecting')
    try {
      // The lock makes two tabs that send their first messages together share one visitor.
      await withLock(`channel_account.${this.#options.site}`, async () => {
        const account = (await this.#accounts.load()) ?? (await this.#createVisitor())
        if (logouts === this.#logouts && !this.account) await this.#setAccount(account)
      })
    } catch (error) {
      const isFinal = error instanceof ApiError && !error.isTemporary
      this.#isUnavailable = await isLongOverload(error)
      const reason = this.#options.linkToken ? 'link_expired' : 'identity_required'
      if (isFinal) this.refused = error.status === 404 ? 'no_site' : reason
      else this.#retryTimer = setTimeout(() => this.ensureVisitor(), await retryDelayMs(error))
      this.#setStatus(isFinal ? 'idle' : 'offline')
    }
  }

  async #createVisitor(): Promise<Account> {
    if (this.#options.logIn) return this.#options.logIn(this.api)
    const token = this.#options.linkToken
    if (token) return { ...(await this.api.createOrIdentify({ token })), user: userOf({ token }) }
    const account = await this.api.createOrIdentify(this.#identity)
    if (!this.#identity) this.#accounts.allowBackup(account)
    return account
  }

  /**
   * Calls run in order. Facts, page views and the team that are set in the meantime never reach the session of another
   * verified user.
   */
  identify(identity: Identity): Promise<void> {
    const logouts = this.#logouts
    const user = userOf(identity)
    const pendingProfile = this.profile.hold()
    const releaseIfSameUser = () => {
      // An anonymous session is merged into the user's, so it is the same person.
      const isSame = !this.account?.user || this.account.user === user
      if (isSame && logouts === this.#logouts) this.profile.release(pendingProfile)
    }
    const previous = this.#identifying
    // Release synchronously if possible, so that the facts arrive before the next message.
    if (this.account && !previous) releaseIfSameUser()
    const run = async () => {
      try {
        await previous
        await this.#ready
        await this.#pendingVisitor
        releaseIfSameUser()
        if (logouts === this.#logouts) await this.#switchUser(identity, user)
      } finally {
        releaseIfSameUser()
        this.profile.discard(pendingProfile)
        if (this.#identifying === settled) this.#identifying = null
      }
    }
    const result = run()
    const settled: Promise<void> = result.catch(() => {})
    this.#identifying = settled
    return result
  }

  async #switchUser(identity: Identity, user: string | undefined): Promise<void> {
    if (user && user === this.account?.user) return
    const logouts = this.#logouts
    // The merge revokes the anonymous token, so a page that has just loaded must read that history first.
    for (let polls = 0; polls < HISTORY_POLLS_MAX && this.#awaitsAnonymousHistory; polls++) await sleep(OUTBOX_POLL_MS)
    // Deliver unsent messages before the merge. Afterward, they would open a new conversation in the old session.
    while (this.#ready && this.account && this.#options.outbox.unsent.length) await sleep(OUTBOX_POLL_MS)
    if (logouts !== this.#logouts) return
    // From here on, a message must wait for the session in which an anonymous chat continues.
    this.#holdsMessages = this.#isAnonymous
    const signingIn = this.#signIn(identity, user).finally(() => {
      this.#holdsMessages = false
      this.#options.outbox.flush()
    })
    this.#signingIn = signingIn.catch(() => {})
    await signingIn
  }

  async #signIn(identity: Identity, user: string | undefined): Promise<void> {
    const logouts = this.#logouts
    const { log, theirRead = 0, myRead = null } = this.session ?? {}
    const { isMerged, ...account } = await this.#verifyIdentity(identity)
    if (logouts !== this.#logouts) return
    void this.#saveEarlier(isMerged && log ? { events: log.events, theirRead, myRead } : undefined)
    this.#identity = identity
    this.profile.isPersistent = true
    await this.#setAccount({ ...account, user })
  }

  get #isAnonymous(): boolean {
    return !!this.account && !this.account.user
  }

  get #awaitsAnonymousHistory(): boolean {
    const { session } = this
    return !!this.#ready && !!session && !this.account?.user && (!session.hasHistory || session.myRead === null)
  }

  /** Retries until a node accepts or rejects the proof. */
  async #verifyIdentity(identity: Identity): Promise<Account & { isMerged: boolean }> {
    for (;;) {
      try {
        return await this.api.createOrIdentify(identity, this.account?.token)
      } catch (error) {
        if (!(error instanceof ApiError && error.isTemporary) || !this.#ready) throw error
        await sleep(await retryDelayMs(error))
      }
    }
  }

  /** The next person on this device must not read or send what the previous user has not sent. */
  #discardDraft() {
    for (const { key } of this.uploads.list) this.uploads.cancel(key)
    this.#events.onUserLeft()
  }

  /** If this replaces a verified visitor, their facts and their draft are discarded. */
  async #setAccount(account: Account): Promise<void> {
    if (this.#ready === null) return
    if (this.account?.user && account.session !== this.account.session) {
      this.profile.replaceVisitor()
      this.#discardDraft()
    } else if (this.account && account.session !== this.account.session) this.profile.forgetTypedEmail()
    if (account.session !== this.session?.id) {
      this.session?.stop()
      const { onChange, onLive } = this.#events
      this.session = new Session(account.session, {
        request: this.request,
        onChange,
        onLive,
        onGap: () => this.restart(),
      })
    }
    this.account = account
    this.refused = null
    this.#isUnavailable = false
    // Store the account before sending, because a retry after a reload must come from the same visitor.
    if (this.profile.isPersistent) await this.#accounts.save(account)
    const { outbox } = this.#options
    if (this.account === account) {
      if (this.#holdsMessages && outbox.unsent.length) outbox.dropSender()
      await outbox.identify(account)
    }
    if (this.#ready === null || this.account !== account) return
    this.restart()
    this.#connection.open()
    this.uploads.wake()
    this.#events.onChange()
  }

  /** The connection's token is no longer valid, because the visitor has signed in, logged out or was erased. */
  async #handleUnauthorized(): Promise<void> {
    const { outbox, logIn } = this.#options
    const isCurrentAccount = outbox.sender.who?.token === this.account?.token
    if (logIn && this.account?.user) return this.#renewLogin(isCurrentAccount ? null : this.account)
    outbox.dropSender()
    if (!isCurrentAccount) return this.#connection.open()
    const { account } = this
    if (account && !account.user) await this.#waitForSignIn(account)
    if (account !== this.account) return
    if (this.#options.linkToken) {
      this.refused = 'link_expired'
      outbox.clear()
    } else if (this.account?.user) this.#discardDraft()
    this.profile.replaceVisitor()
    await this.#clearAccount()
    if (logIn || outbox.unsent.length) await this.ensureVisitor()
  }

  /** A sign-in revokes the anonymous token, which can become known before this tab or another has the new one. */
  async #waitForSignIn(anonymous: Account): Promise<void> {
    await this.#signingIn
    for (let polls = 0; polls < SIGN_IN_POLLS_MAX && this.#ready && this.account === anonymous; polls++) {
      if ((await this.#followOtherTab())?.token !== anonymous.token) return
      await sleep(OUTBOX_POLL_MS)
    }
  }

  /** Sends the unsent messages under the user's `newer` login, or else gets a new one. */
  async #renewLogin(newer: Account | null): Promise<void> {
    this.#options.outbox.releaseSenders()
    if (newer) return this.#setAccount(newer)
    await this.#clearAccount()
    await this.ensureVisitor()
  }

  async logout(): Promise<void> {
    const { store, nodes, site, outbox } = this.#options
    this.#logouts++
    await this.#ready
    const token = this.account?.token
    clearTimeout(this.#retryTimer)
    outbox.clear()
    this.profile.clear()
    this.#fallback.clearStored()
    const [{ revoked }] = await Promise.all([clearVisitor(store, nodes, site, token), this.#clearAccount()])
    await revoked
  }

  async #clearAccount(): Promise<void> {
    const token = this.account?.token
    this.#connection.close()
    this.session?.stop()
    this.session = this.account = null
    await this.#saveEarlier(undefined)
    this.#identity = undefined
    this.#isUnavailable = false
    this.#setStatus('idle')
    if ((await this.#accounts.load())?.token === token) await this.#accounts.save(undefined)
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
    if (!session) return
    this.#gateTriggers()
    this.#loadEarlier(session)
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

  /** Loads the messages from before a sign-in on another device. Only that device has the keys of an encrypted chat. */
  #loadEarlier(own: Session) {
    const { earlier, upto = 0 } = unloadedMerge(own.log.events, this.#earlier) ?? {}
    const canRead = this.account?.user !== undefined && this.#encryption.isEncrypted === false
    if (!earlier || earlier === this.#requestedEarlier || !canRead) return
    const onResponse = ({ history }: ServerFrame) => {
      if (!history || own !== this.session) return
      this.#earlier = { events: history.events, theirRead: 0 }
      this.#events.onChange()
    }
    if (this.request('history', { session: earlier, before: upto + 1, limit: HISTORY_PAGE }, onResponse))
      this.#requestedEarlier = earlier
  }

  /** Computes the part of the state that derives from the session. */
  computeState(agentOf: (id: string) => Agent) {
    const { session, account, status, refused } = this
    const { count: _, ...timeline } = this.#buildTimeline(agentOf)
    const conversation = timeline.conversations.at(-1) ?? null
    return {
      ...timeline,
      connection: status,
      refused: this.#encryption.isStopped ? ('encryption' as const) : refused,
      isEncrypted: this.#encryption.isEncrypted,
      isUnavailable: this.#isUnavailable,
      visitor: account && { visitor: account.visitor, session: account.session },
      isIdentified: account?.user !== undefined,
      email: this.profile.email,
      team: this.profile.team,
      hasEarlier: (session?.log.first ?? 1) > 1,
      isLoadingEarlier: session?.isLoading ?? false,
      uploads: this.uploads.list,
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
    return buildTimeline({
      earlier: this.#earlier,
      events: session?.log.events ?? [],
      typingBot: session?.bot,
      unsent,
      failed,
      agentOf,
      teamOf: key => this.profile.teamOf(key),
      base: this.#connection.base,
      theirRead: session?.theirRead ?? 0,
      myRead: session?.myRead ?? null,
      now: Date.now(),
    })
  }

  // --- Frames and storage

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
      // Erasing a visitor also erases the history of their merged anonymous session.
      if (event.kind === 'erased') void this.#saveEarlier(undefined)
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
    triggers.setPaused(!isKnown || hasUnreadReply === true)
  }

  #heads() {
    const { id = '', log } = this.session ?? {}
    return log?.cursor === undefined ? [] : [{ session: id, seq: log.cursor }]
  }

  #handleWelcome(sessions: readonly { session: string; head: number }[]) {
    this.#requestedBefore = 0
    this.#requestedEarlier = undefined
    const current = sessions.find(({ session }) => session === this.session?.id)
    if (current) {
      this.profile.handleWelcome(current.session)
      this.session?.handleWelcome(current.head)
      // A visitor without any event has not been asked for an address.
      if (current.head > 0) void this.profile.loadEmail(async () => (await this.#mailStatus()).email).then(this.#events.onChange)
    }
    this.#options.outbox.restart()
  }

  #setStatus(status: ChatState['connection']) {
    this.status = status
    this.#events.onChange()
  }

  #readStoredEarlier(): Promise<MergedHistory | undefined> {
    return this.#options.store.get<MergedHistory>(['earlier', this.#options.site]).catch(() => undefined)
  }

  async #saveEarlier(earlier: MergedHistory | undefined): Promise<void> {
    this.#earlier = earlier
    await this.#options.store.write([[['earlier', this.#options.site], earlier]]).catch(() => {})
  }
}

/**
 * Returns the site's user ID without verifying it. That is safe, because the ID is stored only with a token, which the
 * node issues after verifying the identity.
 */
export function userOf(identity: Identity): string | undefined {
  if ('hmac' in identity) return identity.hmac.user
  try {
    const [, claims = ''] = identity.token.split('.')
    return JSON.parse(atob(claims.replace(/-/g, '+').replace(/_/g, '/'))).sub
  } catch {
    return undefined
  }
}
