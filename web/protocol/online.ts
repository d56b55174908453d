// Who the visitor is, and everything that talks with a node for them. Pages load it behind their first screen, which does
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
import { onNetworkChange } from './network.ts'
import type { Account, Outbox, OutboxEntry, OutboxEvents } from './outbox.ts'
import { Profile } from './profile.ts'
import { type SendRequest, Session } from './session.ts'
import type { Agent, ChatState, Identity, SiteInfo } from './state.ts'
import type { Store } from './store.ts'
import { withStoredText } from './stored-text.ts'
import { buildTimeline, eventOf, type MergedHistory } from './timeline.ts'
import type { Connect } from './transport.ts'
import { Uploads } from './uploads.ts'
import { VisitorApi } from './visitor-api.ts'
import { withLock } from './with-lock.ts'

export { loadGreeting, reportConversion } from './experiments.ts'
export { reportEvents } from './host-events.ts'
// The first screen needs none of these, so they load with this module.
export { chooseStore } from './host-nodes.ts'
export { clearVisitor }

const AGAIN_MS = 2000
/** Nodes accept drafts of up to 1,024 bytes. */
const DRAFT_CHARS_MAX = 256
const LONG_WAIT_MS = 10_000
const SENT_LOOK_MS = 100
const sleep = (ms: number) => new Promise(resolve => setTimeout(resolve, ms))
const retryDelayMs = async (error: unknown) =>
  (error instanceof ApiError && retryAfterMs(await error.problem())) || AGAIN_MS

/** A node with a full disk or storage quota returns `overloaded` and a long wait. A short wait is a passing peak. */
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
}

export interface OnlineEvents {
  onChange(): void
  /** Something happened in the session just now. */
  onLive(event: SessionEvent): void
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
  /** The last `identify` call, until it settles. Never rejects. */
  #identifying: Promise<void> | null = null
  /** Counts logouts. An answer to a request from before a logout must not log the visitor in again. */
  #logouts = 0
  #askedFirst = 0
  #earlier: MergedHistory | undefined
  #rating: { score: number; comment?: string } | null = null

  constructor(parts: OnlineOptions, events: OnlineEvents) {
    const { nodes, site, store, outbox, storage } = parts
    this.#options = parts
    this.#events = events
    this.api = new VisitorApi(nodes, site)
    this.#accounts = new AccountStore(store, site, parts.backup)
    this.#encryption = new VisitorEncryption({
      ...parts,
      session: () => this.session,
      send: (body, onAnswer) => this.request('send', body, onAnswer),
      onChange: events.onChange,
    })
    this.#fallback = new Fallback({
      mayStore: () => this.profile.isPersistent && storage !== 'memory',
      onBetter: () => this.#connection.restartWhenIdle(),
    })
    this.#connection = new Connection(nodes, parts.connect ?? this.#fallback.connect, {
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
    this.profile = new Profile(store, site, this.request)
    this.uploads = new Uploads(() => this.#uploadTarget(), events.onChange)
  }

  #uploadTarget() {
    const { isEncrypted } = this.#encryption
    this.#hasWaitingUploads ||= isEncrypted === undefined
    if (!this.account || isEncrypted === undefined) return null
    return { base: this.#connection.base, token: this.account.token, isEncrypted }
  }

  /** Goes on as the visitor whom the device knows, and with what other pages left unsent. */
  async start(): Promise<void> {
    this.#stopNetwork = onNetworkChange(slept_ms => this.#connection.wake(slept_ms))
    this.#ready = this.#resume()
    this.#events.onChange()
    await this.#ready
    if (this.#options.outbox.unsent.length) this.activate()
  }

  async #resume(): Promise<void> {
    const { store, site, outbox } = this.#options
    const [account, earlier] = await Promise.all([
      this.#accounts.restore(),
      store.get<MergedHistory>(['earlier', site]).catch(() => undefined),
      this.profile.load(),
      outbox.adopt(),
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

  /** The network or the page has come back. */
  wake(): void {
    this.#connection.wake()
    this.uploads.wake()
    void this.#options.outbox.adopt()
    // Another tab may have made the visitor meanwhile, or said who they are.
    const logouts = this.#logouts
    void this.#accounts.load().then(account => {
      if (logouts === this.#logouts && account && account.session !== this.account?.session)
        void this.#setAccount(account)
    })
  }

  request: SendRequest = (verb, body, onAnswer) => this.#connection.request(verb, body, onAnswer)

  send: OutboxEvents['request'] = (body, onAnswer) =>
    this.#connection.isReady && this.#encryption.gate.request(body, onAnswer)

  /** Agents see the draft, unless the chat may be encrypted. */
  sendTyping(text: string): void {
    const draft = this.#encryption.isEncrypted === false && [...text].slice(0, DRAFT_CHARS_MAX).join('')
    if (this.session) this.request('typing', { session: this.session.id, on: text !== '', ...(draft && { draft }) })
  }

  /** Connects anew, because somebody else is to speak, or to be told what is missing. */
  restart(): void {
    this.#connection.restart()
  }

  // --- who the visitor is

  /** The visitor does something: from now on there has to be one, and the device keeps who it is. */
  activate(): void {
    if (!this.profile.isPersistent) {
      this.profile.isPersistent = true
      this.profile.save()
      this.#fallback.store()
      if (this.account) void this.#accounts.save(this.account)
    }
    void this.ensureVisitor()
  }

  /** Connects before the visitor acts. A pending `identify` comes first, or an anonymous visitor could replace its user. */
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

  /** Sees to it that there is a visitor. */
  ensureVisitor(): Promise<void> {
    this.#pendingVisitor ??= this.#findOrCreateVisitor().finally(() => {
      this.#pendingVisitor = null
    })
    return this.#pendingVisitor
  }

  /** Another tab's visitor, or a new one. */
  async #findOrCreateVisitor(): Promise<void> {
    const logouts = this.#logouts
    await this.#ready
    if (!this.#ready || this.account || logouts !== this.#logouts) return
    clearTimeout(this.#retryTimer)
    this.#setStatus('connecting')
    try {
      // Two tabs with their first messages are one visitor.
      await withLock(`account.${this.#options.site}`, async () => {
        const account = (await this.#accounts.load()) ?? (await this.#createVisitor())
        if (logouts === this.#logouts && !this.account) await this.#setAccount(account)
      })
    } catch (error) {
      const isFinal = error instanceof ApiError && !error.isTemporary
      this.#isUnavailable = await isLongOverload(error)
      if (isFinal) this.refused = error.status === 404 ? 'no_site' : 'identity_required'
      else this.#retryTimer = setTimeout(() => this.ensureVisitor(), await retryDelayMs(error))
      this.#setStatus(isFinal ? 'idle' : 'offline')
    }
  }

  async #createVisitor(): Promise<Account> {
    const account = await this.api.visitor(this.#identity)
    if (!this.#identity) this.#accounts.allowBackup(account)
    return account
  }

  /** Calls run in order. Facts, page views and the team that are set meanwhile are held back from any other verified user's session. */
  identify(identity: Identity): Promise<void> {
    const logouts = this.#logouts
    const user = userOf(identity)
    const held = this.profile.hold()
    const releaseIfSameUser = () => {
      // An anonymous session is merged into the user's, so it is the same person.
      const isSame = !this.account?.user || this.account.user === user
      if (isSame && logouts === this.#logouts) this.profile.release(held)
    }
    const previous = this.#identifying
    // Synchronously if possible, so that the facts arrive before the next message.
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
        this.profile.discard(held)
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
    // What was written until now belongs to the session that is merged: behind that it would open a talk of its own there.
    while (this.#ready && this.account && this.#options.outbox.unsent.length) await sleep(SENT_LOOK_MS)
    const { log, theirRead = 0 } = this.session ?? {}
    const { isMerged, ...account } = await this.#verifyIdentity(identity)
    if (logouts !== this.#logouts) return
    void this.#saveEarlier(isMerged && log ? { events: log.events, theirRead } : undefined)
    this.#identity = identity
    this.profile.isPersistent = true
    await this.#setAccount({ ...account, user })
  }

  /** Asks until a node has judged the proof. */
  async #verifyIdentity(identity: Identity): Promise<Account & { isMerged: boolean }> {
    for (;;) {
      try {
        return await this.api.visitor(identity, this.account?.token)
      } catch (error) {
        if (!(error instanceof ApiError && error.isTemporary) || !this.#ready) throw error
        await sleep(await retryDelayMs(error))
      }
    }
  }

  /** If this replaces a verified visitor, their facts are removed from the profile. */
  async #setAccount(account: Account): Promise<void> {
    if (this.#ready === null) return
    if (this.account?.user && account.session !== this.account.session) this.profile.replaceVisitor()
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
    // Before anything is sent: the same visitor has to send it again after a reload.
    if (this.profile.isPersistent) await this.#accounts.save(account)
    if (this.account === account) await this.#options.outbox.identify(account)
    if (this.#ready === null || this.account !== account) return
    this.restart()
    this.#connection.open()
    this.uploads.wake()
    this.#events.onChange()
  }

  /** The token that just spoke is good no longer: the visitor has logged out, or was erased. */
  async #handleUnauthorized(): Promise<void> {
    const { outbox } = this.#options
    const isOurs = outbox.sender.who?.token === this.account?.token
    outbox.dropSender()
    if (!isOurs) return this.#connection.open()
    this.profile.replaceVisitor()
    await this.#clearAccount()
    if (outbox.unsent.length) await this.ensureVisitor()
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

  // --- what the visitor does

  transcript(format: 'html' | 'json'): Promise<Blob> {
    return this.api.transcript(this.account?.token ?? '', format)
  }

  canMailTranscript(): Promise<boolean> {
    return this.api.canMailTranscript(this.account?.token ?? '')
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

  /** What has to wait until everything sent is acked, or until it is known which conversation it is. */
  runDeferred(): void {
    const { session } = this
    const { outbox } = this.#options
    void this.#encryption.checkSite()
    if (!session) return
    this.#gateTriggers()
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
      // A page that did not come is asked for again on the next connection.
      if (first !== this.#askedFirst && this.status === 'online') void session.load()
      this.#askedFirst = first
      return
    }
    // Conversations are counted from the session's first event on.
    const conversation = this.#buildTimeline(id => ({ agent: id, name: null, picture: null })).count
    const rate = { conversation, ...this.#rating }
    this.#rating = null
    outbox.add({ rate })
  }

  /** The part of the state that comes of the session. */
  computeState(agentOf: (id: string) => Agent) {
    const { session, account, status, refused } = this
    const { count: _, ...shown } = this.#buildTimeline(agentOf)
    const conversation = shown.conversations.at(-1) ?? null
    return {
      ...shown,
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
      canRate: conversation?.state === 'ended' && conversation.agent !== null,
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

  // --- the node and the device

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
      // Who is erased is erased under both names.
      if (event.kind === 'erased') void this.#saveEarlier(undefined)
      if (event.session === this.session?.id) this.session.push(event)
      if (event.cid) this.#options.outbox.settle(event.cid)
    }
  }

  /** Triggers wait until it is known what the visitor has read. On a page with an unread answer, none fires. */
  #gateTriggers() {
    const { triggers } = this.profile
    const { hasHistory, myRead = null, log } = this.session ?? {}
    const isKnown = hasHistory === true && myRead !== null
    const hasUnreadAnswer =
      isKnown &&
      log?.events.some(({ kind, from, seq }) => seq > myRead && kind === 'message' && from?.kind !== 'visitor')
    if (hasUnreadAnswer) triggers.stop()
    triggers.setPaused(!isKnown || hasUnreadAnswer === true)
  }

  #heads() {
    const { id = '', log } = this.session ?? {}
    return log?.cursor === undefined ? [] : [{ session: id, seq: log.cursor }]
  }

  #handleWelcome(sessions: readonly { session: string; head: number }[]) {
    this.#askedFirst = 0
    const ours = sessions.find(({ session }) => session === this.session?.id)
    if (ours) {
      this.profile.handleWelcome(ours.session)
      this.session?.handleWelcome(ours.head)
    }
    this.#options.outbox.restart()
  }

  #setStatus(status: ChatState['connection']) {
    this.status = status
    this.#events.onChange()
  }

  async #saveEarlier(earlier: MergedHistory | undefined): Promise<void> {
    this.#earlier = earlier
    await this.#options.store.write([[['earlier', this.#options.site], earlier]]).catch(() => {})
  }
}

/** How the site names the user. It is not checked here: the node has done so for the token that is kept beside it. */
function userOf(identity: Identity): string | undefined {
  if ('hmac' in identity) return identity.hmac.user
  try {
    const [, claims = ''] = identity.token.split('.')
    return JSON.parse(atob(claims.replace(/-/g, '+').replace(/_/g, '/'))).sub
  } catch {
    return undefined
  }
}
