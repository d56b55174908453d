// An agent's desk: their seat, offers and conversations, and the site's teams and people.
// Writes use HTTP (see sender.ts), and events arrive over the socket.

import { type Account, clearAccount, saveAccount } from '../../api/account.ts'
import { fetchPeople } from '../../api/people.ts'
import type { SiteResponse, SiteSchema } from '../../api/schemas.ts'
import { isTemporary, SiteApi } from '../../api/site-api.ts'
import { accountKey } from '../../api/stored-drafts.ts'
import type { ConversationView, CountsView, DeskView, Person, ProfileView } from '../../api/types.ts'
import type { InboxChanges, ListFilter, Offer, Seat } from '../../protocol/agent-frames.ts'
import { Connection } from '../../protocol/connection.ts'
import { decryptFrame } from '../../protocol/end-to-end/events.ts'
import { Fallback } from '../../protocol/fallback.ts'
import type { ServerFrame, SessionEvent } from '../../protocol/frames.ts'
import { onNetworkChange } from '../../protocol/network.ts'
import { Observable } from '../../protocol/observable.ts'
import { type OutboxEntry, randomId } from '../../protocol/outbox.ts'
import { reuseUnchanged } from '../../protocol/reuse.ts'
import { deferredStore, openStore, type Store } from '../../protocol/store.ts'
import type { Connect } from '../../protocol/transport.ts'
import { onWake } from '../../protocol/wake.ts'
import { isSupervisor } from '../permissions.ts'
import { remember } from '../preferences.ts'
import { Assist } from './assist.ts'
import { BatchedStore } from './batched-store.ts'
import { Conversation } from './conversation.ts'
import { type DeskState, initialState } from './desk-state.ts'
import { Drafts } from './drafts.ts'
import { DeskEncryption } from './encryption.ts'
import { endsLiveChat, type InboxRow } from './inbox-row.ts'
import { OnlineVisitors } from './online-visitors.ts'
import { isClaimable, isTicket } from './ownership.ts'
import { MAX_AGE_MS, PUSH_TIMEOUT_MS, pollInterval, reloadInterval } from './poll-interval.ts'
import { Replies } from './replies.ts'
import { HTTP_DEVICE } from './reply-identity.ts'
import { limitResume } from './resume.ts'
import { hasTargets, type SlaSettings } from './sla.ts'
import { SuggestedReplies } from './suggested-replies.ts'
import { Tickets } from './tickets.ts'

const POLL_MS = 5000
const RETRY_MS = 1000
/** The size of the conversation cache. The agent's own conversations and the open one are never evicted. */
const CONVERSATIONS_MAX = 60
/** The most conversations that load in the background at once. This leaves two of HTTP/1.1's six connections free. */
const BACKGROUND_LOADS_MAX = 4
/** A site with at most this many agents always loads every seat, so that the transfer dialog opens complete. */
const PRELOADED_SEATS_MAX = 20
const PEOPLE_EVERY_MS = 60_000
/** The delay between a change and the refresh that follows it, which gives the server time to apply the change. */
const REFRESH_DELAY_MS = 300
/** For this long after an undo or an invitation, an offer of that conversation is accepted automatically. */
const AUTO_ACCEPT_AFTER_UNDO_MS = 20_000
const AUTO_ACCEPT_AFTER_INVITE_MS = 600_000

declare module '../../protocol/agent-frames.ts' {
  /** With `overview`, a push can have the site's counts or its desk instead. Null if the node could not read them. */
  interface InboxChanges {
    counts?: CountsView | null
    desk?: DeskView | null
  }
}

/** Receives the changes to the conversations in its lists. */
export interface InboxSubscriber {
  lists(): readonly ListFilter[]
  onChanges(changes: InboxChanges): void
  /** Reports whether changes are being pushed. Changes may have been missed before each `true`. */
  setLive(isLive: boolean): void
}

/** An agent or a team. With neither, a conversation returns to the queue. */
export interface Recipient {
  agent?: string
  team?: string
  note?: string
  /** Assigns to an agent who is at capacity. Only for supervisors. */
  force?: boolean
}

export interface DeskOptions {
  nodes: readonly string[]
  store?: Store
  connect?: Connect
  /** `isForced` is true if the server signed the agent out. */
  onLogout(isForced: boolean): void
}

export class Desk extends Observable<DeskState> {
  readonly api: SiteApi
  readonly drafts: Drafts
  readonly replies: Replies
  readonly suggestedReplies: SuggestedReplies
  readonly assist: Assist
  readonly tickets: Tickets
  readonly online: OnlineVisitors
  readonly encryption: DeskEncryption
  readonly account: Account
  #options: DeskOptions
  #store: BatchedStore
  #connection: Connection
  /** The token that the socket authenticated with. */
  #token = ''
  #conversations = new Map<string, Conversation>()
  #mine = new Map<string, DeskState['mine'][number]>()
  #watched = new Set<string>()
  /** The conversations that wait to be loaded in the background, in order. */
  #toLoad = new Set<Conversation>()
  #backgroundLoads = 0
  #resumed = new Set<string>()
  /** The sessions whose events the socket delivers. */
  #followed = new Set<string>()
  /** The node replays sessions that were not resumed, up to these seqs. They are loaded over HTTP instead. */
  #replayHeads = new Map<string, number>()
  #subscriber: InboxSubscriber | null = null
  /** The sessions whose offers are accepted automatically, each with its deadline. */
  #autoAccept = new Map<string, number>()
  #state: DeskState
  #refreshTimer: ReturnType<typeof setTimeout> | undefined
  #peopleLoadedAt = 0
  #seatWatchers = 0
  #siteRequests = { started: 0, shown: 0 }
  #sitePushedAt = Number.NEGATIVE_INFINITY
  #identified: Promise<void> | undefined
  #isIdentified = false
  #hasSeat = false
  #isLoggingOut = false
  #stopListeners: (() => void)[] = []

  constructor(account: Account, options: DeskOptions) {
    super()
    this.account = account
    this.#options = options
    const store = options.store ?? deferredStore(openStore())
    this.#store = new BatchedStore(store)
    this.api = new SiteApi(options.nodes, account.token, () => this.#end())
    this.replies = new Replies(this.api, account.site)
    this.suggestedReplies = new SuggestedReplies(this.api)
    this.tickets = new Tickets(this.api, () => this.#state.people.length)
    this.online = new OnlineVisitors(this.api)
    this.assist = new Assist(this.api)
    this.encryption = new DeskEncryption(this.api, store, account.agent)
    this.encryption.subscribe(() => {
      for (const conversation of this.#conversations.values()) void conversation.decryptAgain()
    })
    this.drafts = new Drafts(this.#store, accountKey(account))
    const fallback = new Fallback({ mayStore: () => true, onBetterTransport: () => this.#connection.restartWhenIdle() })
    this.#connection = new Connection(options.nodes, options.connect ?? fallback.connect, {
      hello: () => {
        this.#token = this.api.token
        const resume = this.#heads()
        this.#resumed = new Set(resume.map(({ session }) => session))
        return { token: this.#token, device: HTTP_DEVICE, resume, defer_tickets: true }
      },
      heads: () => this.#heads().map(({ session, seq }) => ({ session, seq })),
      onWelcome: ({ sessions }) => this.#handleWelcome(sessions),
      onPush: frame => this.#handleFrame(frame),
      decrypt: frame => decryptFrame(frame, this.encryption.decrypt),
      onUnauthorized: () => void this.#endUnlessRenewed(),
      onStatus: connection => {
        if (connection !== 'online') {
          this.#subscriber?.setLive(false)
          this.#applyPushedSite(null)
        }
        this.#set({ connection })
      },
    })
    this.#state = initialState(account)
  }

  async start(): Promise<void> {
    this.#stopListeners = [onWake(() => this.#wake()), onNetworkChange(slept_ms => this.#connection.wake(slept_ms))]
    await this.drafts.load()
    if (this.api.isStopped) return
    const interrupted = this.drafts.invitations
    // Viewers have no seat, so they use only HTTP. The socket opens at once nevertheless, which saves a round trip.
    this.#connection.open()
    this.#identified = this.#loadMe().then(({ agent: { agent, name, role }, password_link_expires_ms }) => {
      this.#isIdentified = true
      const passwordLinkExpiresMs = password_link_expires_ms ?? null
      this.#set({ me: { agent, name, role }, passwordLinkExpiresMs, isSeatLoaded: this.#hasSeat })
      if (role !== 'viewer') {
        for (const { session, text, idempotencyKey } of interrupted) void this.invite(session, text, idempotencyKey)
        return void this.#sendUnsent()
      }
      this.#connection.close()
      this.#set({ connection: 'online', isSeatLoaded: true })
    })
    void this.refresh()
    await this.#identified
  }

  /** Loads the conversations in which an earlier page left messages unsent, which sends them. */
  async #sendUnsent() {
    const entries = await this.#store.list<OutboxEntry>(['unsent']).catch(() => [])
    for (const { who, failure } of this.api.isStopped ? [] : entries)
      if (who?.visitor === this.account.agent && !failure) this.conversation(who.session)
  }

  async #loadMe(): Promise<SiteResponse<'Me'> & { agent: Person }> {
    for (;;) {
      try {
        return await this.api.get('me')
      } catch (error) {
        if (!isTemporary(error)) throw error
        if (!this.#connection.isReady) this.#set({ connection: 'offline' })
        await new Promise(resolve => setTimeout(resolve, RETRY_MS))
      }
    }
  }

  stop(): void {
    for (const stop of this.#stopListeners) stop()
    this.#connection.close()
    this.api.stop()
    clearTimeout(this.#refreshTimer)
    this.drafts.stop()
    this.tickets.stop()
    this.online.setVisible([])
    this.#toLoad.clear()
    for (const conversation of this.#conversations.values()) conversation.stop()
  }

  #end() {
    this.stop()
    if (this.#isLoggingOut) this.drafts.discard()
    clearAccount(this.api.token)
    this.#options.onLogout(!this.#isLoggingOut)
  }

  async #endUnlessRenewed() {
    await this.#identified?.catch(() => {})
    if (this.api.isStopped || (this.#isIdentified && this.#state.me.role === 'viewer')) return
    if (await this.api.isRenewed(this.#token)) this.#connection.open()
    else this.#end()
  }

  /** Ends every other login. Rejects with `ApiError`. */
  async setPassword(old: string, next: string): Promise<void> {
    await this.api.setPassword(old, next)
    saveAccount({ ...this.account, token: this.api.token })
    this.#set({ passwordLinkExpiresMs: null })
  }

  /** Changes the name or photo that visitors see. Rejects with `ApiError`. */
  async changeProfile(path: string, body: object): Promise<ProfileView> {
    const profile = await this.api.write<ProfileView>('PUT', path, body)
    this.#peopleLoadedAt = 0
    await this.refresh()
    return profile
  }

  async logout(): Promise<void> {
    this.#isLoggingOut = true
    await this.api.write('DELETE', 'me/logins/current').catch(() => {})
    this.#end()
  }

  /** Also revokes a pending password link. Rejects with `ApiError`. */
  async logoutEverywhere(): Promise<void> {
    this.#isLoggingOut = true
    try {
      await this.api.write('DELETE', 'me/logins')
    } catch (error) {
      this.#isLoggingOut = false
      throw error
    }
    this.#end()
  }

  // --- State

  get state(): DeskState {
    return this.#state
  }

  #set(part: Partial<DeskState>) {
    if (part.hasSla !== undefined) remember(this.account.site, 'sla', part.hasSla)
    this.#state = reuseUnchanged(this.#state, { ...this.#state, ...part })
    this.schedule(() => this.notify(() => this.#state))
  }

  #updateMine(conversation: Conversation) {
    const { session, head } = conversation
    this.online.add(session, conversation.pane.values.presence)
    if (conversation.isMine && head !== undefined && !this.#followed.has(session)) {
      // The node follows a deferred ticket once a ping names it.
      if (this.#connection.request('ping', { heads: [{ session, seq: head }] })) this.#followed.add(session)
    }
    const known = this.#mine.get(session)
    if (conversation.isMine ? known && known.row === conversation.row : !known) return this.#set({})
    if (conversation.isMine) this.#mine.set(session, { session, row: conversation.row })
    else this.#mine.delete(session)
    this.#set({ mine: [...this.#mine.values()] })
  }

  /** Returns the model of any session, and starts loading it if it is not cached. */
  conversation(session: string): Conversation {
    const cached = this.#conversations.get(session)
    if (cached) {
      // Inserting it again keeps the map in least-recently-used order.
      this.#conversations.delete(session)
      this.#conversations.set(session, cached)
      if (this.#toLoad.delete(cached)) void cached.refresh()
      return cached
    }
    this.#evictOldest()
    const conversation = this.#create(session)
    void conversation.refresh()
    return conversation
  }

  #create(session: string): Conversation {
    const conversation = new Conversation(session, {
      api: this.api,
      store: this.#store,
      files: this.drafts.files,
      encryption: this.encryption,
      tickets: this.tickets,
      me: this.account.agent,
      account: accountKey(this.account),
      request: (verb, body, onAnswer) => this.#connection.request(verb, body, onAnswer),
      base: () => this.#connection.base,
      onChange: changed => this.#updateMine(changed),
    })
    this.#conversations.set(session, conversation)
    return conversation
  }

  #loadInBackground(conversation: Conversation) {
    this.#toLoad.add(conversation)
    if (this.#backgroundLoads < BACKGROUND_LOADS_MAX) void this.#loadQueued()
  }

  async #loadQueued() {
    this.#backgroundLoads++
    for (const conversation of this.#toLoad) {
      this.#toLoad.delete(conversation)
      await conversation.refresh()
    }
    this.#backgroundLoads--
  }

  /** Reloads those of these conversations that are cached, after a change that the server does not push. */
  reload(sessions: readonly string[]): void {
    for (const session of sessions) void this.#conversations.get(session)?.refresh()
  }

  /** Returns the cached row of a session, without a request. */
  rowOf(session: string): InboxRow | undefined {
    return this.#conversations.get(session)?.row
  }

  /** Evicts the least recently used conversations that are not needed, because an agent can see thousands in a day. */
  #evictOldest() {
    for (const [session, conversation] of this.#conversations) {
      if (this.#conversations.size < CONVERSATIONS_MAX) return
      if (conversation.isNeeded) continue
      conversation.stop()
      this.#toLoad.delete(conversation)
      this.#conversations.delete(session)
    }
  }

  /** Subscribes a supervisor to another agent's conversation. Returns a function that unsubscribes. */
  watch(session: string): () => void {
    const { role } = this.#state.me
    if (role === 'viewer' || role === 'agent') return () => {}
    this.#watched.add(session)
    const seq = this.conversation(session).head
    this.#connection.request('watch', { session, on: true, ...(seq !== undefined && { seq }) })
    return () => {
      this.#watched.delete(session)
      this.#connection.request('watch', { session, on: false })
    }
  }

  subscribeToInbox(subscriber: InboxSubscriber): void {
    this.#subscriber = subscriber
    this.#requestInbox()
  }

  #requestInbox() {
    const onResponse = ({ ok }: ServerFrame) => this.#subscriber?.setLive(ok !== undefined)
    const lists = this.#subscriber?.lists()
    if (lists) this.#connection.request('inbox', { on: true, lists, overview: true }, onResponse)
  }

  /** Subscribes to the subscriber's current lists. `onDone` runs once their changes are being pushed. */
  updateInboxLists(onDone: () => void): void {
    const lists = this.#subscriber?.lists()
    const onResponse = ({ ok }: ServerFrame) => (ok === undefined ? this.#subscriber?.setLive(false) : onDone())
    if (lists) this.#connection.request('inbox', { on: true, lists, overview: true }, onResponse)
  }

  // --- The site and its people

  /** Loads every agent's seat now and with each poll. Returns a function that stops this. */
  watchSeats(onLoaded?: () => void): () => void {
    this.#seatWatchers++
    if (this.#state.people.length <= PRELOADED_SEATS_MAX) onLoaded?.()
    void this.refresh().then(onLoaded)
    return () => void this.#seatWatchers--
  }

  /** Only a poll accepts a cached response, which may predate the agent's last action. */
  async #loadSite(isPoll: boolean) {
    if (isPoll && this.#seatWatchers === 0 && Date.now() - this.#sitePushedAt < PUSH_TIMEOUT_MS) return
    const request = ++this.#siteRequests.started
    const needsAll = this.#seatWatchers > 0 || this.#state.people.length <= PRELOADED_SEATS_MAX
    const path = `desk?seats=${needsAll ? 'all' : 'mine'}${isPoll ? `&max_age_ms=${MAX_AGE_MS}` : ''}`
    const site = await this.api.get<DeskView>(path).catch(() => null)
    if (!site || request < this.#siteRequests.shown) return
    this.#siteRequests.shown = request
    // The node does not push a desk that has changed back since this response, so polls resume until its next push.
    this.#sitePushedAt = Number.NEGATIVE_INFINITY
    this.#set({ site })
  }

  /** On a large site, a push has only this agent's seat, so it must not replace the seats that are being watched. */
  #applyPushedSite(site: DeskView | null) {
    this.#sitePushedAt = site ? Date.now() : Number.NEGATIVE_INFINITY
    if (!site || this.#seatWatchers > 0) return
    this.#siteRequests.shown = ++this.#siteRequests.started
    this.#set({ site })
  }

  /** Loads the teams, seats, queue length and people, and schedules the next poll. */
  async refresh(isPoll = false): Promise<void> {
    clearTimeout(this.#refreshTimer)
    const isPeopleDue = Date.now() - this.#peopleLoadedAt > reloadInterval(PEOPLE_EVERY_MS, this.#state.people.length)
    if (isPeopleDue || !isPoll || this.encryption.state.status !== 'none') void this.encryption.refresh()
    const [, people, account, sla] = await Promise.all([
      this.#loadSite(isPoll),
      isPeopleDue ? fetchPeople(this.api).catch(() => null) : null,
      isPeopleDue && this.#isIdentified ? this.api.get<SiteResponse<'Me'>>('me').catch(() => null) : null,
      isPeopleDue ? this.api.get<SlaSettings>('sla').catch(() => null) : null,
    ])
    if (sla) this.#set({ hasSla: hasTargets(sla) })
    if (account) this.#set({ passwordLinkExpiresMs: account.password_link_expires_ms ?? null })
    if (people) this.#peopleLoadedAt = Date.now()
    // The server does not push what this agent has read on another device, so the most recently used are checked.
    const conversations = [...this.#conversations.values()]
    const unread = conversations.filter(each => each.isMine && each.row?.unread).slice(-CONVERSATIONS_MAX)
    const expiring = conversations.filter(each => each.isNeeded && each.hasStaleFileUrls)
    for (const conversation of new Set([...unread, ...expiring])) this.#loadInBackground(conversation)
    this.#set(people ? { people, me: this.#findMe(people) } : {})
    clearTimeout(this.#refreshTimer)
    this.#refreshTimer = setTimeout(() => void this.refresh(true), pollInterval(POLL_MS))
    // At the start, these would take the last of six connections from the rows' tickets.
    const load = async (path: string) => this.#set(await this.api.get<Partial<DeskState>>(path).catch(() => ({})))
    if (isPeopleDue) await Promise.all(['labels', 'attributes'].map(load))
  }

  #findMe(people: readonly Person[]) {
    const { me } = this.#state
    return { ...me, name: people.find(({ agent }) => agent === me.agent)?.name ?? me.name }
  }

  #refreshSoon() {
    clearTimeout(this.#refreshTimer)
    this.#refreshTimer = setTimeout(() => void this.refresh(), REFRESH_DELAY_MS)
  }

  // --- The seat

  async setSeat(state: Seat['state']): Promise<void> {
    this.#set({ seat: state, hasMissedOffer: false })
    await this.api.writeWithRetry('PUT', 'me/seat', { state })
  }

  /** Turning it on requeues the agent's open tickets. Rejects with `ApiError`. */
  async setOutOfOffice(out_of_office: boolean): Promise<void> {
    await this.api.write('PUT', 'me/seat', { state: this.#state.seat, out_of_office })
    await this.refresh()
  }

  /** Returns false if another agent has the conversation, or if the offer has ended. */
  async accept({ session, offer }: Offer): Promise<boolean> {
    return this.#take('accept', session, { offer })
  }

  async decline({ session, offer }: Offer): Promise<void> {
    this.#set({ offers: this.#state.offers.filter(each => each.offer !== offer) })
    await this.api.writeWithRetry('POST', `conversations/${session}/decline`, { offer }).catch(() => {})
  }

  /** Takes a conversation from the queue. */
  async take(session: string, conversation: number): Promise<boolean> {
    return this.#take('take', session, { conversation })
  }

  /** Takes a conversation from its bot. Returns whether it is now assigned to this agent. */
  async takeFromBot(session: string): Promise<boolean> {
    return (await this.#take('takeover', session)) || this.conversation(session).isMine
  }

  async #take(route: 'accept' | 'take' | 'takeover', session: string, body?: object): Promise<boolean> {
    const path = `conversations/${session}/${route}`
    const view = await this.api.writeWithRetry<ConversationView | undefined>('POST', path, body).catch(() => null)
    // The assignment can reach the session a moment after the response.
    await this.conversation(session).applyWritten(view?.agent === this.account.agent ? view : undefined)
    this.#updateMine(this.conversation(session))
    this.#refreshSoon()
    return view !== null
  }

  /**
   * Invites an online visitor, and tries again after a reload. Returns false if they already have a conversation, have
   * declined, or have left. The text then returns to the draft.
   */
  async invite(session: string, text: string, idempotencyKey = randomId(12)): Promise<boolean> {
    const { api, drafts } = this
    const invitation = { session, text, idempotencyKey }
    drafts.setInvitation(invitation, true)
    await this.#store.whenWritten()
    const isDone = await api.writeWithRetry('POST', `conversations/${session}/invite`, { text }, idempotencyKey).then(
      () => true,
      () => false,
    )
    // The outcome is unknown, so the next start sends it again.
    if (!isDone && api.isStopped) return false
    if (!isDone) drafts.setText(session, 'reply', [text, drafts.get(session).reply].filter(Boolean).join('\n'))
    drafts.setInvitation(invitation, false)
    if (isDone) this.#autoAccept.set(session, Date.now() + AUTO_ACCEPT_AFTER_INVITE_MS)
    await this.conversation(session).refresh()
    return isDone
  }

  async dismiss({ session, seq }: { session: string; seq: number }): Promise<void> {
    this.#set({ mentions: this.#state.mentions.filter(each => each.session !== session || each.seq !== seq) })
    await this.api.writeWithRetry('DELETE', `me/mentions/${session}/${seq}`).catch(() => {})
  }

  // --- Resolving, transferring and reopening

  /** Resolves the conversation once all its messages are sent. It stays open if a customer wrote after `read`. */
  async resolve(session: string, seen?: number, read = seen ?? this.conversation(session).noticedHead): Promise<void> {
    const conversation = this.conversation(session)
    await conversation.whenSent()
    if (seen) {
      // With `seen`, a later message keeps it open, even a teammate's.
      await conversation.refresh()
      if (conversation.state.items.some(({ kind, seq }) => kind === 'message' && (seq ?? 0) > seen)) return
    }
    await this.#change(session, 'close', { seen: conversation.head ?? 0, read })
  }

  async transfer(session: string, to: Recipient): Promise<void> {
    const conversation = this.conversation(session)
    // A note in the transfer request is not encrypted, so an encrypted conversation sends it separately.
    const note = conversation.isEncrypted !== false && to.note
    if (note && !conversation.sendNote(note)) throw new RangeError('the note is too long')
    await conversation.whenSent()
    const { view } = conversation.state
    const { site, me } = this.#state
    // Only a supervisor can give a teammate a conversation that is not their own.
    if (view?.conversation && isClaimable(site, view) && !isSupervisor(me.role) && to.agent !== me.agent)
      await this.take(session, view.conversation)
    await this.#change(session, 'transfer', note ? { ...to, note: undefined } : to)
  }

  /** Only its owner can snooze a conversation, so a queued ticket is taken first. Rejects if a teammate was faster. */
  async snooze(session: string, number: number, until: number): Promise<void> {
    const conversation = this.conversation(session)
    if (isClaimable(this.#state.site, conversation.state.view)) {
      const isTaken = await this.take(session, number)
      if (!isTaken && !conversation.isMine) throw new Error('the ticket could not be taken')
    }
    conversation.sendAction({ snooze: { conversation: number, until } })
  }

  /** Sets the priority or a mark once all messages are sent. */
  async mark(session: string, mark: SiteSchema<'MarkBody'>): Promise<void> {
    const conversation = this.conversation(session)
    const seen = conversation.head ?? 0
    await conversation.whenSent()
    await this.#change(session, 'ticket', { ...mark, seen })
  }

  /** Removes the spam mark and reopens the conversation, because marking it as spam closed it. */
  async clearSpam(session: string): Promise<void> {
    await this.mark(session, { spam: false })
    const conversation = this.conversation(session)
    const last = await conversation.lastConversation()
    if (last && conversation.state.view?.state === 'closed') await this.reopen(session, last)
  }

  /** Rejects with `ApiError` if this agent may not make the change. */
  async #change(session: string, route: 'close' | 'transfer' | 'ticket', body: object): Promise<void> {
    const method = route === 'ticket' ? 'PUT' : 'POST'
    let view: ConversationView | undefined
    try {
      view = await this.api.writeWithRetry<ConversationView>(method, `conversations/${session}/${route}`, body)
    } finally {
      await this.conversation(session).applyWritten(view)
      this.#updateMine(this.conversation(session))
      this.#refreshSoon()
    }
  }

  /**
   * Undoes a resolve or a snooze. The conversation returns to the queue, is offered to this agent first, and is
   * accepted automatically. The number 0 opens the session's first conversation. A ticket is assigned at once.
   */
  async reopen(session: string, conversationNumber: number): Promise<void> {
    this.#autoAccept.set(session, Date.now() + AUTO_ACCEPT_AFTER_UNDO_MS)
    const conversation = this.conversation(session)
    conversation.sendAction({ reopen: { conversation: conversationNumber } })
    await conversation.whenSent()
    // An online agent is offered or assigned the conversation. Any other agent has to take it from the queue.
    if (this.#state.seat !== 'online') await this.take(session, Math.max(1, conversationNumber))
    this.#refreshSoon()
  }

  // --- The socket

  #heads() {
    const heads = [...this.#conversations.values()].flatMap(({ session, head, isMine }) => {
      const isWatched = this.#watched.has(session)
      if (head === undefined || !(isMine || isWatched)) return []
      return [{ session, seq: head, ...(isWatched && !isMine && { watch: true }) }]
    })
    return limitResume(heads)
  }

  /** Reloads everything that is displayed, because events may have been missed while the socket was disconnected. */
  #handleWelcome(followed: readonly { session: string; head: number }[]) {
    const heads = new Map(followed.map(({ session, head }) => [session, head]))
    this.#followed = new Set(heads.keys())
    this.#replayHeads.clear()
    for (const { session, head } of followed) {
      const conversation = this.#conversations.get(session) ?? this.#create(session)
      conversation.follow()
      if (!this.#resumed.has(session)) this.#replayHeads.set(session, head)
    }
    this.#requestInbox()
    // A watch that began during the hello is not in its list.
    for (const session of this.#watched) if (!heads.has(session)) this.watch(session)
    // The most recently used conversations are loaded first, except on the first connect.
    const conversations = [...this.#conversations.values()]
    for (const conversation of this.#resumed.size ? conversations.reverse() : conversations) {
      const { session, isMine, row } = conversation
      if (isMine) this.#mine.set(session, { session, row })
      else this.#mine.delete(session)
      conversation.wake()
      if (isMine && isTicket(row) && heads.has(session) && heads.get(session) === conversation.head) continue
      if (conversation.isNeeded || this.#replayHeads.has(session)) this.#loadInBackground(conversation)
    }
    this.#set({ mine: [...this.#mine.values()] })
    this.#refreshSoon()
  }

  #wake() {
    this.#connection.wake()
    for (const conversation of this.#conversations.values()) conversation.wake()
    void this.refresh()
  }

  #handleFrame(frame: ServerFrame) {
    const { event, seat, cursor, typing, presence, pong, inbox } = frame
    const session = (event ?? cursor ?? typing ?? presence)?.session
    if (event) this.#handleEvent(event)
    else if (session) this.#conversations.get(session)?.handleFrame(frame)
    for (const { session, head } of pong?.heads ?? []) {
      const conversation = this.#conversations.get(session)
      if (conversation && head > (conversation.head ?? 0)) this.#loadInBackground(conversation)
    }
    if (seat) this.#applySeat(seat)
    // A row can show a new SLA before the settings are reloaded.
    if (!this.#state.hasSla && inbox?.lines.some(({ sla }) => sla)) this.#set({ hasSla: true })
    if (inbox?.desk !== undefined) this.#applyPushedSite(inbox.desk)
    else if (inbox) this.#subscriber?.onChanges(inbox)
  }

  #handleEvent(event: SessionEvent) {
    this.#followed.add(event.session)
    if (event.seq <= (this.#replayHeads.get(event.session) ?? 0) && this.#conversations.has(event.session)) return
    const conversation = this.conversation(event.session)
    const { head, pane } = conversation
    if (head === undefined || (event.agent === this.account.agent && event.seq > head)) pane.preload()
    // Fetch the history first. Otherwise the log and the row would lack the messages from before a transfer.
    if (head === undefined && event.seq > 1)
      return void (conversation.isRefreshing ? conversation.refreshUnlessFetched(event.seq) : conversation.refresh())
    conversation.push(event)
    const view = event.kind === 'closed' && event.seq === conversation.head && conversation.state.view
    if (view && conversation.row && endsLiveChat(event, view) && !conversation.isViewStale)
      this.tickets.endChat(conversation.row, event.by?.kind === 'agent' ? event.by.id : null)
  }

  #applySeat({ state, offers, mentions = [] }: Seat) {
    const autoAccept = offers.filter(({ session }) => (this.#autoAccept.get(session) ?? 0) > Date.now())
    for (const offer of autoAccept) {
      this.#autoAccept.delete(offer.session)
      void this.accept(offer)
    }
    // Preload the conversation, because the offer shows the visitor's message and the agent is about to open it.
    for (const { session } of offers) this.conversation(session)
    const isLate = ({ until }: Offer) => until - this.api.skewMs <= Date.now() + REFRESH_DELAY_MS
    const hasMissedOffer = state === 'away' && this.#state.seat !== 'away' && this.#state.offers.some(isLate)
    this.#hasSeat = true
    this.#set({
      isSeatLoaded: this.#isIdentified,
      seat: state,
      offers: offers.filter(offer => !autoAccept.includes(offer)),
      mentions,
      hasMissedOffer: hasMissedOffer || (this.#state.hasMissedOffer && state === 'away'),
    })
    this.#refreshSoon()
  }
}
