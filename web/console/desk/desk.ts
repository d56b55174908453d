// An agent's desk: their seat and offers, the conversations that they have, and everybody they work with. What is written goes
// over HTTP (see sender.ts); the socket tells what happens.

import { type Account, forgetAccount, keepAccount } from '../../api/account.ts'
import { askPeople } from '../../api/people.ts'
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
import { Fallback } from '../../protocol/fallback.ts'
import type { ServerFrame } from '../../protocol/frames.ts'
import { onDisturbance } from '../../protocol/network.ts'
import { Observable } from '../../protocol/observable.ts'
import { random } from '../../protocol/outbox.ts'
import { reuse } from '../../protocol/reuse.ts'
import { lateStore, openStore, type Store } from '../../protocol/store.ts'
import type { Connect } from '../../protocol/transport.ts'
import { onWake } from '../../protocol/wake.ts'
import { Drafts } from './drafts.ts'
import type { Line } from './line.ts'
import { paced } from './pace.ts'
import { Replies } from './replies.ts'
import { Talk } from './talk.ts'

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
  mine: readonly { session: string; line: Line | undefined }[]
  /** Null until it was asked for once. */
  site: DeskView | null
  people: readonly Person[]
  /** Those with a colour; agents may put others on conversations, too. */
  labels: readonly LabelView[]
  attributes: readonly AttributeView[]
  /** An offer passed, so the agent is away now. */
  hasMissed: boolean
  /** `mine` is known. */
  isSeated: boolean
  /** When the open password link for this account expires. Null: there is none. */
  passwordLinkExpiresMs: number | null
}

/** Hears which conversations of the site have changed, whoever has them. */
export interface InboxFollower {
  hear(changes: InboxChanges): void
  /** Whether changes are told from now on; each `true` may follow some that were missed. */
  setLive(isLive: boolean): void
}

export interface DeskParts {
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
  readonly account: Account
  #parts: DeskParts
  #store: Store
  #connection: Connection
  #device = `d-${random(8)}`
  /** With which the socket speaks. */
  #token = ''
  #talks = new Map<string, Talk>()
  #watched = new Set<string>()
  #follower: InboxFollower | null = null
  /** Sessions whose offer is accepted at once, until when. */
  #expected = new Map<string, number>()
  #state: DeskState
  #look: ReturnType<typeof setTimeout> | undefined
  #peopleAt = 0
  #isLoggingOut = false
  #stopNetwork = () => {}

  constructor(account: Account, parts: DeskParts) {
    super()
    this.account = account
    this.#parts = parts
    this.#store = parts.store ?? lateStore(openStore())
    this.api = new SiteApi(parts.nodes, account.token, () => this.#end())
    this.replies = new Replies(this.api)
    this.drafts = new Drafts(this.#store, this.#accountKey)
    const fallback = new Fallback({ mayStore: () => true, onBetter: () => this.#connection.restartWhenIdle() })
    this.#connection = new Connection(parts.nodes, parts.connect ?? fallback.connect, {
      hello: () => {
        this.#token = this.api.token
        return { token: this.#token, device: this.#device, resume: this.#heads() }
      },
      heads: () => this.#heads().map(({ session, seq }) => ({ session, seq })),
      onWelcome: ({ sessions }) => this.#welcome(sessions.map(({ session }) => session)),
      onPush: frame => this.#hear(frame),
      onUnauthorized: () => void this.#endUnlessRenewed(),
      onStatus: connection => {
        if (connection !== 'online') this.#follower?.setLive(false)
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
      hasMissed: false,
      isSeated: false,
      passwordLinkExpiresMs: null,
    }
  }

  get #accountKey() {
    return `console/${this.account.site}/${this.account.agent}`
  }

  async start(): Promise<void> {
    const stops = [onWake(() => this.#wake()), onDisturbance(slept_ms => this.#connection.wake(slept_ms))]
    this.#stopNetwork = () => {
      for (const stop of stops) stop()
    }
    await this.drafts.load()
    const { agent } = await this.#whoAmI()
    this.#set({ me: { agent: agent.agent, name: agent.name, role: agent.role } })
    // Viewers have no seat: they read over HTTP alone.
    if (agent.role === 'viewer') this.#set({ connection: 'online', isSeated: true })
    else this.#connection.open()
    void this.lookAround()
  }

  async #whoAmI(): Promise<{ agent: Person }> {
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
    clearTimeout(this.#look)
    this.drafts.stop()
    for (const talk of this.#talks.values()) talk.stop()
  }

  #end() {
    this.stop()
    forgetAccount(this.api.token)
    this.#parts.onLogout(!this.#isLoggingOut)
  }

  async #endUnlessRenewed() {
    if (await this.api.isRenewed(this.#token)) this.#connection.open()
    else this.#end()
  }

  /** Ends every other login. Rejects with `Refused`. */
  async setPassword(old: string, next: string): Promise<void> {
    await this.api.setPassword(old, next)
    keepAccount({ ...this.account, token: this.api.token })
    this.#set({ passwordLinkExpiresMs: null })
  }

  /** The name or picture that visitors see. Rejects with `Refused`. */
  async changeProfile(path: string, body: object): Promise<ProfileView> {
    const profile = await this.api.write<ProfileView>('PUT', path, body)
    this.#peopleAt = 0
    await this.lookAround()
    return profile
  }

  async logout(): Promise<void> {
    this.#isLoggingOut = true
    await this.api.write('DELETE', 'me/logins/current').catch(() => {})
    this.#end()
  }

  /** Also revokes an open password link. Rejects with `Refused`. */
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
    this.#state = reuse(this.#state, { ...this.#state, ...part })
    this.schedule(() => this.notify(() => this.#state))
  }

  #drawMine() {
    const mine = [...this.#talks.values()].filter(talk => talk.isMine)
    this.#set({ mine: mine.map(({ session, line }) => ({ session, line })) })
  }

  /** A session, also one that is somebody else's. It is loaded when it was not there yet. */
  talk(session: string): Talk {
    const known = this.#talks.get(session)
    if (known) {
      // The one that was used last stands last.
      this.#talks.delete(session)
      this.#talks.set(session, known)
      return known
    }
    this.#forgetOldest()
    const talk = new Talk(session, {
      api: this.api,
      store: this.#store,
      me: this.account.agent,
      account: this.#accountKey,
      ask: (verb, body, onAnswer) => this.#connection.ask(verb, body, onAnswer),
      base: () => this.#connection.base,
      onChange: () => this.#drawMine(),
    })
    this.#talks.set(session, talk)
    void talk.refresh()
    return talk
  }

  /** What is known of a session without asking. */
  lineOf(session: string): Line | undefined {
    return this.#talks.get(session)?.line
  }

  /** A day has thousands of conversations: those that nobody needs here any more are let go. */
  #forgetOldest() {
    if (this.#talks.size < TALKS_MAX) return
    for (const [session, talk] of this.#talks) {
      if (talk.isNeeded) continue
      talk.stop()
      this.#talks.delete(session)
      return
    }
  }

  /** Supervisors are told what happens in a conversation of somebody else. Returns how to stop. */
  watch(session: string): () => void {
    const { role } = this.#state.me
    if (role === 'viewer' || role === 'agent') return () => {}
    this.#watched.add(session)
    const seq = this.talk(session).head
    this.#connection.ask('watch', { session, on: true, ...(seq !== undefined && { seq }) })
    return () => {
      this.#watched.delete(session)
      this.#connection.ask('watch', { session, on: false })
    }
  }

  followInbox(follower: InboxFollower): void {
    this.#follower = follower
    this.#askForInbox()
  }

  /** Nodes of before the inbox refuse it. */
  #askForInbox() {
    const answered = ({ ok }: ServerFrame) => this.#follower?.setLive(ok !== undefined)
    if (this.#follower) this.#connection.ask('inbox', { on: true }, answered)
  }

  // --- the site and its people

  /** Teams, seats, how many wait, and everybody's names; then again and again while the page is seen. */
  async lookAround(): Promise<void> {
    clearTimeout(this.#look)
    const isToAskPeople = Date.now() - this.#peopleAt > PEOPLE_EVERY_MS
    const [site, people, named, defined, account] = await Promise.all([
      this.api.get<DeskView>('desk').catch(() => null),
      isToAskPeople ? askPeople(this.api).catch(() => null) : null,
      isToAskPeople ? this.api.get<SiteResponse<'Labels'>>('labels').catch(() => null) : null,
      isToAskPeople ? this.api.get<{ attributes: AttributeView[] }>('attributes').catch(() => null) : null,
      isToAskPeople ? this.api.get<SiteResponse<'Me'>>('me').catch(() => null) : null,
    ])
    if (account) this.#set({ passwordLinkExpiresMs: account.password_link_expires_ms ?? null })
    if (people) this.#peopleAt = Date.now()
    // Nobody tells what another device of this agent has read.
    for (const talk of this.#talks.values()) {
      if ((talk.isMine && talk.line?.unread) || (talk.isNeeded && talk.hasOldFiles)) void talk.refresh()
    }
    this.#set({ ...(site && { site }), ...named, ...defined, ...(people && { people, me: this.#meIn(people) }) })
    clearTimeout(this.#look)
    this.#look = setTimeout(() => void this.lookAround(), paced(LOOK_EVERY_MS))
  }

  #meIn(people: readonly Person[]) {
    const { me } = this.#state
    return { ...me, name: people.find(({ agent }) => agent === me.agent)?.name ?? me.name }
  }

  #lookSoon() {
    clearTimeout(this.#look)
    this.#look = setTimeout(() => void this.lookAround(), LOOK_AFTER_MS)
  }

  // --- the seat

  async setSeat(state: Seat['state']): Promise<void> {
    this.#set({ seat: state, hasMissed: false })
    await this.api.writeUntilDone('PUT', 'me/seat', { state })
  }

  /** False: somebody else has it, or it is over. */
  async accept({ session, offer }: Offer): Promise<boolean> {
    return this.#take('accept', session, { offer })
  }

  async decline({ session, offer }: Offer): Promise<void> {
    this.#set({ offers: this.#state.offers.filter(each => each.offer !== offer) })
    await this.api.writeUntilDone('POST', `conversations/${session}/decline`, { offer }).catch(() => {})
  }

  /** Takes one out of the queue. */
  async take(session: string, conversation: number): Promise<boolean> {
    return this.#take('take', session, { conversation })
  }

  async #take(how: 'accept' | 'take', session: string, body: object): Promise<boolean> {
    const isTaken = await this.api.writeUntilDone('POST', `conversations/${session}/${how}`, body).then(
      () => true,
      () => false,
    )
    await this.talk(session).refresh()
    this.#drawMine()
    this.#lookSoon()
    return isTaken
  }

  /** Writes first to a visitor who is on the site. False: they are in talk, have declined, or are gone. */
  async invite(session: string, text: string): Promise<boolean> {
    const isDone = await this.api.writeUntilDone('POST', `conversations/${session}/invite`, { text }).then(
      () => true,
      () => false,
    )
    if (isDone) this.#expected.set(session, Date.now() + INVITED_MS)
    await this.talk(session).refresh()
    return isDone
  }

  async dismiss({ session, seq }: { session: string; seq: number }): Promise<void> {
    this.#set({ mentions: this.#state.mentions.filter(each => each.session !== session || each.seq !== seq) })
    await this.api.writeUntilDone('DELETE', `me/mentions/${session}/${seq}`).catch(() => {})
  }

  // --- what ends a conversation here

  /** Ends it once everything that was written is there. */
  async resolve(session: string): Promise<void> {
    const talk = this.talk(session)
    await talk.whenSent()
    await this.#change(session, 'close', { seen: talk.head ?? 0 })
  }

  async transfer(session: string, to: { agent?: string; team?: string; note?: string }): Promise<void> {
    await this.talk(session).whenSent()
    await this.#change(session, 'transfer', to)
  }

  /** Rejects with `Refused` when it is not this agent's to do. */
  async #change(session: string, what: 'close' | 'transfer', body: object): Promise<void> {
    try {
      await this.api.writeUntilDone<ConversationView>('POST', `conversations/${session}/${what}`, body)
    } finally {
      await this.talk(session).refresh()
      this.#drawMine()
      this.#lookSoon()
    }
  }

  /** Takes back a resolve or a snooze: the conversation waits again, comes to this agent first, and is taken. 0 opens the first one. */
  async reopen(session: string, conversation: number): Promise<void> {
    this.#expected.set(session, Date.now() + UNDONE_MS)
    const talk = this.talk(session)
    talk.do({ reopen: { conversation } })
    await talk.whenSent()
    // Who is online is offered it, or given it; who is not takes it out of the queue.
    if (this.#state.seat !== 'online') await this.take(session, Math.max(1, conversation))
    this.#lookSoon()
  }

  // --- the socket

  #heads() {
    return [...this.#talks.values()].flatMap(({ session, head, isMine }) => {
      const isWatched = this.#watched.has(session)
      if (head === undefined || !(isMine || isWatched)) return []
      return [{ session, seq: head, ...(isWatched && !isMine && { watch: true }) }]
    })
  }

  /** Everything that is shown is asked for again: from here on it equals the server's truth. */
  #welcome(followed: readonly string[]) {
    for (const session of followed) this.talk(session).follow()
    this.#askForInbox()
    this.#drawMine()
    for (const talk of this.#talks.values()) {
      talk.wake()
      if (talk.isNeeded) void talk.refresh()
    }
    void this.lookAround()
  }

  #wake() {
    this.#connection.wake()
    for (const talk of this.#talks.values()) talk.wake()
    void this.lookAround()
  }

  #hear(frame: ServerFrame) {
    const { event, seat, cursor, typing, presence, pong, inbox } = frame
    const session = (event ?? cursor ?? typing ?? presence)?.session
    if (event) this.talk(event.session).push(event)
    else if (session) this.#talks.get(session)?.hear(frame)
    for (const { session, head } of pong?.heads ?? []) {
      const talk = this.#talks.get(session)
      if (talk && head > (talk.head ?? 0)) void talk.refresh()
    }
    if (seat) this.#sit(seat)
    if (inbox) this.#follower?.hear(inbox)
  }

  #sit({ state, offers, mentions = [] }: Seat) {
    const expected = offers.filter(({ session }) => (this.#expected.get(session) ?? 0) > Date.now())
    for (const offer of expected) {
      this.#expected.delete(offer.session)
      void this.accept(offer)
    }
    // Its first words stand in the offer, and the rest is there when it is accepted.
    for (const { session } of offers) this.talk(session)
    const isLate = ({ until }: Offer) => until - this.api.skewMs <= Date.now() + LOOK_AFTER_MS
    const hasMissed = state === 'away' && this.#state.seat !== 'away' && this.#state.offers.some(isLate)
    this.#set({
      isSeated: true,
      seat: state,
      offers: offers.filter(offer => !expected.includes(offer)),
      mentions,
      hasMissed: hasMissed || (this.#state.hasMissed && state === 'away'),
    })
    this.#lookSoon()
  }
}
