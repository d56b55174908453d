// An agent's desk: their seat and offers, the conversations that they have, and everybody they work with. What is written goes
// over HTTP (see sender.ts); the socket tells what happens.

import { type Account, clearAccount, saveAccount } from '../../api/account.ts'
import { fetchPeople } from '../../api/people.ts'
import type { SiteResponse } from '../../api/schemas.ts'
import { isTemporary, SiteApi } from '../../api/site-api.ts'
import type {
  AttributeView,
  ConversationView,
  DeskView,
  LabelView,
  Person,
  ProfileView,
  Role,
} from '../../api/types.ts'
import type { InboxChanges, Offer, Seat } from '../../protocol/agent-frames.ts'
import { Connection } from '../../protocol/connection.ts'
import { decryptFrame } from '../../protocol/end-to-end/events.ts'
import { Fallback } from '../../protocol/fallback.ts'
import type { ServerFrame, SessionEvent } from '../../protocol/frames.ts'
import { onNetworkChange } from '../../protocol/network.ts'
import { Observable } from '../../protocol/observable.ts'
import { randomId } from '../../protocol/outbox.ts'
import { reuseUnchanged } from '../../protocol/reuse.ts'
import { deferredStore, openStore, type Store } from '../../protocol/store.ts'
import type { Connect } from '../../protocol/transport.ts'
import { onWake } from '../../protocol/wake.ts'
import { Assist } from './assist.ts'
import { Conversation } from './conversation.ts'
import { Drafts } from './drafts.ts'
import { DeskEncryption } from './encryption.ts'
import type { InboxRow } from './inbox-row.ts'
import { pollInterval } from './poll-interval.ts'
import { Replies } from './replies.ts'
import { hasTargets, type SlaSettings } from './sla.ts'
import { SuggestedReplies } from './suggested-replies.ts'

const LOOK_EVERY_MS = 5000
const AGAIN_MS = 1000
/** Conversations that are held beside the agent's own and the one that is open. */
const TALKS_MAX = 60
const PEOPLE_EVERY_MS = 60_000
/** After a change of ours the figures are asked for at once, but not before the change is there. */
const LOOK_AFTER_MS = 300
/** Who takes a resolve back, or has written first, gets the conversation without being asked. */
const UNDONE_MS = 20_000
const INVITED_MS = 600_000

export interface DeskState {
  connection: 'connecting' | 'online' | 'offline'
  me: { agent: string; name: string; role: Role }
  seat: Seat['state']
  offers: readonly Offer[]
  mentions: readonly { session: string; seq: number }[]
  /** The agent's conversations, in no order. Undefined where nothing is known yet but the session. */
  mine: readonly { session: string; line: InboxRow | undefined }[]
  /** Null until it was asked for once. */
  site: DeskView | null
  people: readonly Person[]
  /** Those with a colour; agents may put others on conversations, too. */
  labels: readonly LabelView[]
  attributes: readonly AttributeView[]
  /** The site or one of its teams has a response target. */
  hasSla: boolean
  /** An offer passed, so the agent is away now. */
  hasMissed: boolean
  /** `mine` is known. */
  isSeated: boolean
  /** When the open password link for this account expires. Null: there is none. */
  passwordLinkExpiresMs: number | null
}

/** Hears which conversations of the site have changed, whoever has them. */
export interface InboxSubscriber {
  hear(changes: InboxChanges): void
  /** Whether changes are told from now on; each `true` may follow some that were missed. */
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
  /** `isForced`: the server ended the login, not the agent. */
  onLogout(isForced: boolean): void
}

export class Desk extends Observable<DeskState> {
  readonly api: SiteApi
  readonly drafts: Drafts
  readonly replies: Replies
  readonly suggestedReplies: SuggestedReplies
  readonly assist: Assist
  readonly encryption: DeskEncryption
  readonly account: Account
  #options: DeskOptions
  #store: Store
  #connection: Connection
  #device = `d-${randomId(8)}`
  /** With which the socket speaks. */
  #token = ''
  #conversations = new Map<string, Conversation>()
  #mine = new Map<string, DeskState['mine'][number]>()
  #watched = new Set<string>()
  #subscriber: InboxSubscriber | null = null
  /** Sessions whose offer is accepted at once, until when. */
  #expected = new Map<string, number>()
  #state: DeskState
  #refreshTimer: ReturnType<typeof setTimeout> | undefined
  #peopleAt = 0
  #isLoggingOut = false
  #stopNetwork = () => {}

  constructor(account: Account, parts: DeskOptions) {
    super()
    this.account = account
    this.#options = parts
    this.#store = parts.store ?? deferredStore(openStore())
    this.api = new SiteApi(parts.nodes, account.token, () => this.#end())
    this.replies = new Replies(this.api)
    this.suggestedReplies = new SuggestedReplies(this.api)
    this.assist = new Assist(this.api)
    this.encryption = new DeskEncryption(this.api, this.#store, account.agent)
    this.encryption.subscribe(() => {
      for (const talk of this.#conversations.values()) void talk.decryptAgain()
    })
    this.drafts = new Drafts(this.#store, this.#accountKey)
    const fallback = new Fallback({ mayStore: () => true, onBetter: () => this.#connection.restartWhenIdle() })
    this.#connection = new Connection(parts.nodes, parts.connect ?? fallback.connect, {
      hello: () => {
        this.#token = this.api.token
        return { token: this.#token, device: this.#device, resume: this.#heads() }
      },
      heads: () => this.#heads().map(({ session, seq }) => ({ session, seq })),
      onWelcome: ({ sessions }) => this.#handleWelcome(sessions.map(({ session }) => session)),
      onPush: frame => this.#handleFrame(frame),
      decrypt: frame => decryptFrame(frame, this.encryption.decrypt),
      onUnauthorized: () => void this.#endUnlessRenewed(),
      onStatus: connection => {
        if (connection !== 'online') this.#subscriber?.setLive(false)
        this.#set({ connection })
      },
    })
    this.#state = {
      connection: 'connecting',
      me: { agent: account.agent, name: account.name, role: 'viewer' },
      seat: 'online',
      offers: [],
      mentions: [],
      mine: [],
      site: null,
      people: [],
      labels: [],
      attributes: [],
      hasSla: false,
      hasMissed: false,
      isSeated: false,
      passwordLinkExpiresMs: null,
    }
  }

  get #accountKey() {
    return `console/${this.account.site}/${this.account.agent}`
  }

  async start(): Promise<void> {
    const stops = [onWake(() => this.#wake()), onNetworkChange(slept_ms => this.#connection.wake(slept_ms))]
    this.#stopNetwork = () => {
      for (const stop of stops) stop()
    }
    await this.drafts.load()
    const { agent } = await this.#loadMe()
    this.#set({ me: { agent: agent.agent, name: agent.name, role: agent.role } })
    // Viewers have no seat: they read over HTTP alone.
    if (agent.role === 'viewer') this.#set({ connection: 'online', isSeated: true })
    else this.#connection.open()
    void this.refresh()
  }

  async #loadMe(): Promise<{ agent: Person }> {
    for (;;) {
      try {
        return await this.api.get('me')
      } catch (error) {
        if (!isTemporary(error)) throw error
        this.#set({ connection: 'offline' })
        await new Promise(resolve => setTimeout(resolve, AGAIN_MS))
      }
    }
  }

  stop(): void {
    this.#stopNetwork()
    this.#connection.close()
    this.api.stop()
    clearTimeout(this.#refreshTimer)
    this.drafts.stop()
    for (const talk of this.#conversations.values()) talk.stop()
  }

  #end() {
    this.stop()
    clearAccount(this.api.token)
    this.#options.onLogout(!this.#isLoggingOut)
  }

  async #endUnlessRenewed() {
    if (await this.api.isRenewed(this.#token)) this.#connection.open()
    else this.#end()
  }

  /** Ends every other login. Rejects with `ApiError`. */
  async setPassword(old: string, next: string): Promise<void> {
    await this.api.setPassword(old, next)
    saveAccount({ ...this.account, token: this.api.token })
    this.#set({ passwordLinkExpiresMs: null })
  }

  /** The name or picture that visitors see. Rejects with `ApiError`. */
  async changeProfile(path: string, body: object): Promise<ProfileView> {
    const profile = await this.api.write<ProfileView>('PUT', path, body)
    this.#peopleAt = 0
    await this.refresh()
    return profile
  }

  async logout(): Promise<void> {
    this.#isLoggingOut = true
    await this.api.write('DELETE', 'me/logins/current').catch(() => {})
    this.#end()
  }

  /** Also revokes an open password link. Rejects with `ApiError`. */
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

  // --- the state

  get state(): DeskState {
    return this.#state
  }

  #set(part: Partial<DeskState>) {
    this.#state = reuseUnchanged(this.#state, { ...this.#state, ...part })
    this.schedule(() => this.notify(() => this.#state))
  }

  #updateMine(talk: Conversation) {
    const { session } = talk
    if (talk.isMine) this.#mine.set(session, { session, line: talk.row })
    else if (!this.#mine.delete(session)) return this.#set({})
    this.#set({ mine: [...this.#mine.values()] })
  }

  /** A session, also one that is somebody else's. It is loaded when it was not there yet. */
  conversation(session: string): Conversation {
    const known = this.#conversations.get(session)
    if (known) {
      // The one that was used last stands last.
      this.#conversations.delete(session)
      this.#conversations.set(session, known)
      return known
    }
    this.#evictOldest()
    const talk = new Conversation(session, {
      api: this.api,
      store: this.#store,
      encryption: this.encryption,
      me: this.account.agent,
      account: this.#accountKey,
      ask: (verb, body, onAnswer) => this.#connection.request(verb, body, onAnswer),
      base: () => this.#connection.base,
      onChange: changed => this.#updateMine(changed),
    })
    this.#conversations.set(session, talk)
    void talk.refresh()
    return talk
  }

  /** What is known of a session without asking. */
  rowOf(session: string): InboxRow | undefined {
    return this.#conversations.get(session)?.row
  }

  /** A day has thousands of conversations: those that nobody needs here any more are let go. */
  #evictOldest() {
    if (this.#conversations.size < TALKS_MAX) return
    for (const [session, talk] of this.#conversations) {
      if (talk.isNeeded) continue
      talk.stop()
      this.#conversations.delete(session)
      return
    }
  }

  /** Supervisors are told what happens in a conversation of somebody else. Returns how to stop. */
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

  subscribeToInbox(follower: InboxSubscriber): void {
    this.#subscriber = follower
    this.#requestInbox()
  }

  /** Nodes of before the inbox refuse it. */
  #requestInbox() {
    const answered = ({ ok }: ServerFrame) => this.#subscriber?.setLive(ok !== undefined)
    if (this.#subscriber) this.#connection.request('inbox', { on: true }, answered)
  }

  // --- the site and its people

  /** Teams, seats, how many wait, and everybody's names; then again and again while the page is seen. */
  async refresh(): Promise<void> {
    clearTimeout(this.#refreshTimer)
    void this.encryption.refresh()
    const isToAskPeople = Date.now() - this.#peopleAt > PEOPLE_EVERY_MS
    const [site, people, named, defined, account, sla] = await Promise.all([
      this.api.get<DeskView>('desk').catch(() => null),
      isToAskPeople ? fetchPeople(this.api).catch(() => null) : null,
      isToAskPeople ? this.api.get<SiteResponse<'Labels'>>('labels').catch(() => null) : null,
      isToAskPeople ? this.api.get<{ attributes: AttributeView[] }>('attributes').catch(() => null) : null,
      isToAskPeople ? this.api.get<SiteResponse<'Me'>>('me').catch(() => null) : null,
      isToAskPeople ? this.api.get<SlaSettings>('sla').catch(() => null) : null,
    ])
    if (sla) this.#set({ hasSla: hasTargets(sla) })
    if (account) this.#set({ passwordLinkExpiresMs: account.password_link_expires_ms ?? null })
    if (people) this.#peopleAt = Date.now()
    // Nobody tells what another device of this agent has read.
    for (const talk of this.#conversations.values()) {
      if ((talk.isMine && talk.row?.unread) || (talk.isNeeded && talk.hasOldFiles)) void talk.refresh()
    }
    this.#set({ ...(site && { site }), ...named, ...defined, ...(people && { people, me: this.#findMe(people) }) })
    clearTimeout(this.#refreshTimer)
    this.#refreshTimer = setTimeout(() => void this.refresh(), pollInterval(LOOK_EVERY_MS))
  }

  #findMe(people: readonly Person[]) {
    const { me } = this.#state
    return { ...me, name: people.find(({ agent }) => agent === me.agent)?.name ?? me.name }
  }

  #refreshSoon() {
    clearTimeout(this.#refreshTimer)
    this.#refreshTimer = setTimeout(() => void this.refresh(), LOOK_AFTER_MS)
  }

  // --- the seat

  async setSeat(state: Seat['state']): Promise<void> {
    this.#set({ seat: state, hasMissed: false })
    await this.api.writeWithRetry('PUT', 'me/seat', { state })
  }

  /** False: somebody else has it, or it is over. */
  async accept({ session, offer }: Offer): Promise<boolean> {
    return this.#take('accept', session, { offer })
  }

  async decline({ session, offer }: Offer): Promise<void> {
    this.#set({ offers: this.#state.offers.filter(each => each.offer !== offer) })
    await this.api.writeWithRetry('POST', `conversations/${session}/decline`, { offer }).catch(() => {})
  }

  /** Takes one out of the queue. */
  async take(session: string, conversation: number): Promise<boolean> {
    return this.#take('take', session, { conversation })
  }

  /** Takes a conversation from its bot. False: it is not this agent's now. */
  async takeFromBot(session: string): Promise<boolean> {
    return (await this.#take('takeover', session)) || this.conversation(session).isMine
  }

  async #take(how: 'accept' | 'take' | 'takeover', session: string, body?: object): Promise<boolean> {
    const isTaken = await this.api.writeWithRetry('POST', `conversations/${session}/${how}`, body).then(
      () => true,
      () => false,
    )
    await this.conversation(session).refresh()
    this.#updateMine(this.conversation(session))
    this.#refreshSoon()
    return isTaken
  }

  /** Writes first to a visitor who is on the site. False: they are in talk, have declined, or are gone. */
  async invite(session: string, text: string): Promise<boolean> {
    const isDone = await this.api.writeWithRetry('POST', `conversations/${session}/invite`, { text }).then(
      () => true,
      () => false,
    )
    if (isDone) this.#expected.set(session, Date.now() + INVITED_MS)
    await this.conversation(session).refresh()
    return isDone
  }

  async dismiss({ session, seq }: { session: string; seq: number }): Promise<void> {
    this.#set({ mentions: this.#state.mentions.filter(each => each.session !== session || each.seq !== seq) })
    await this.api.writeWithRetry('DELETE', `me/mentions/${session}/${seq}`).catch(() => {})
  }

  // --- what ends a conversation here

  /** Ends it once everything that was written is there. */
  async resolve(session: string): Promise<void> {
    const talk = this.conversation(session)
    await talk.whenSent()
    await this.#change(session, 'close', { seen: talk.head ?? 0 })
  }

  async transfer(session: string, to: Recipient): Promise<void> {
    const talk = this.conversation(session)
    // The transfer's own note would be plain text.
    const note = talk.isEncrypted !== false && to.note
    if (note && !talk.sendNote(note)) throw new RangeError('the note is too long')
    await talk.whenSent()
    await this.#change(session, 'transfer', note ? { ...to, note: undefined } : to)
  }

  /** Rejects with `ApiError` when it is not this agent's to do. */
  async #change(session: string, what: 'close' | 'transfer', body: object): Promise<void> {
    try {
      await this.api.writeWithRetry<ConversationView>('POST', `conversations/${session}/${what}`, body)
    } finally {
      await this.conversation(session).refresh()
      this.#updateMine(this.conversation(session))
      this.#refreshSoon()
    }
  }

  /** Takes back a resolve or a snooze: the conversation waits again, comes to this agent first, and is taken. 0 opens the first one. */
  async reopen(session: string, conversation: number): Promise<void> {
    this.#expected.set(session, Date.now() + UNDONE_MS)
    const talk = this.conversation(session)
    talk.sendAction({ reopen: { conversation } })
    await talk.whenSent()
    // Who is online is offered it, or given it; who is not takes it out of the queue.
    if (this.#state.seat !== 'online') await this.take(session, Math.max(1, conversation))
    this.#refreshSoon()
  }

  // --- the socket

  #heads() {
    return [...this.#conversations.values()].flatMap(({ session, head, isMine }) => {
      const isWatched = this.#watched.has(session)
      if (head === undefined || !(isMine || isWatched)) return []
      return [{ session, seq: head, ...(isWatched && !isMine && { watch: true }) }]
    })
  }

  /** Everything that is shown is asked for again: from here on it equals the server's truth. */
  #handleWelcome(followed: readonly string[]) {
    for (const session of followed) this.conversation(session).follow()
    this.#requestInbox()
    for (const talk of this.#conversations.values()) {
      this.#updateMine(talk)
      talk.wake()
      if (talk.isNeeded) void talk.refresh()
    }
    void this.refresh()
  }

  #wake() {
    this.#connection.wake()
    for (const talk of this.#conversations.values()) talk.wake()
    void this.refresh()
  }

  #handleFrame(frame: ServerFrame) {
    const { event, seat, cursor, typing, presence, pong, inbox } = frame
    const session = (event ?? cursor ?? typing ?? presence)?.session
    if (event) this.#handleEvent(event)
    else if (session) this.#conversations.get(session)?.handleFrame(frame)
    for (const { session, head } of pong?.heads ?? []) {
      const talk = this.#conversations.get(session)
      if (talk && head > (talk.head ?? 0)) void talk.refresh()
    }
    if (seat) this.#applySeat(seat)
    if (inbox) this.#subscriber?.hear(inbox)
  }

  #handleEvent(event: SessionEvent) {
    const talk = this.conversation(event.session)
    // A log that began with a transfer would lack the messages before it, and so would the conversation's row.
    if (talk.head === undefined && event.seq > 1) void talk.refresh()
    else talk.push(event)
  }

  #applySeat({ state, offers, mentions = [] }: Seat) {
    const expected = offers.filter(({ session }) => (this.#expected.get(session) ?? 0) > Date.now())
    for (const offer of expected) {
      this.#expected.delete(offer.session)
      void this.accept(offer)
    }
    // Its first words stand in the offer, and the rest is there when it is accepted.
    for (const { session } of offers) this.conversation(session)
    const isLate = ({ until }: Offer) => until - this.api.skewMs <= Date.now() + LOOK_AFTER_MS
    const hasMissed = state === 'away' && this.#state.seat !== 'away' && this.#state.offers.some(isLate)
    this.#set({
      isSeated: true,
      seat: state,
      offers: offers.filter(offer => !expected.includes(offer)),
      mentions,
      hasMissed: hasMissed || (this.#state.hasMissed && state === 'away'),
    })
    this.#refreshSoon()
  }
}
