// Who the visitor is, and everything that talks with a node for them. Pages load it behind their first screen, which does
// not need it.
import { Refused, retryAfterMs } from './api.ts'
import { Connection } from './connection.ts'
import { Fallback } from './fallback.ts'
import type { ServerFrame, SessionEvent } from './frames.ts'
import { alone } from './locks.ts'
import { forgetVisitor } from './logout.ts'
import { onDisturbance } from './network.ts'
import type { Account, Outbox, Unsent } from './outbox.ts'
import { Profile } from './profile.ts'
import { type Ask, Session } from './session.ts'
import type { Agent, ChatState, Identity } from './state.ts'
import type { Store } from './store.ts'
import { type Earlier, eventOf, timeline } from './timeline.ts'
import type { Connect } from './transport.ts'
import { Uploads } from './uploads.ts'
import { VisitorApi } from './visitor-api.ts'

const AGAIN_MS = 2000
const LONG_WAIT_MS = 10_000
const SENT_LOOK_MS = 100
const sleep = (ms: number) => new Promise(resolve => setTimeout(resolve, ms))
const pauseAfter = async (error: unknown) =>
  (error instanceof Refused && retryAfterMs(await error.problem())) || AGAIN_MS

/** A node with a full disk or storage quota returns `overloaded` and a long wait. A short wait is a passing peak. */
async function isLongOverload(error: unknown): Promise<boolean> {
  const problem = error instanceof Refused ? await error.problem() : {}
  return problem.error?.code === 'overloaded' && (retryAfterMs(problem) ?? 0) >= LONG_WAIT_MS
}

export interface OnlineParts {
  nodes: readonly string[]
  site: string
  store: Store
  outbox: Outbox
  storage?: 'device' | 'memory'
  connect?: Connect
}

export interface OnlineEvents {
  onChange(): void
  /** Something happened in the session just now. */
  onLive(event: SessionEvent): void
}

export class Online {
  readonly profile: Profile
  readonly uploads: Uploads
  session: Session | null = null
  status: ChatState['connection'] = 'idle'
  refused: ChatState['refused'] = null
  account: Account | null = null
  #parts: OnlineParts
  #events: OnlineEvents
  #api: VisitorApi
  #fallback: Fallback
  #connection: Connection
  #stopNetwork = () => {}
  #identity: Identity | undefined
  #ready: Promise<void> | null = null
  #meeting: Promise<void> | null = null
  #again: ReturnType<typeof setTimeout> | undefined
  #isEnding = false
  #isUnavailable = false
  /** The last `identify` call, until it settles. Never rejects. */
  #identifying: Promise<void> | null = null
  /** Counts logouts. An answer to a request from before a logout must not log the visitor in again. */
  #logouts = 0
  #askedFirst = 0
  #earlier: Earlier | undefined
  #rating: { score: number; comment?: string } | null = null

  constructor(parts: OnlineParts, events: OnlineEvents) {
    const { nodes, site, store, outbox, storage } = parts
    this.#parts = parts
    this.#events = events
    this.#api = new VisitorApi(nodes, site)
    this.#fallback = new Fallback({
      mayStore: () => this.profile.isKept && storage !== 'memory',
      onBetter: () => this.#connection.restartWhenIdle(),
    })
    this.#connection = new Connection(nodes, parts.connect ?? this.#fallback.connect, {
      hello: () => {
        const { device, who } = outbox.speaker
        const resume = who?.session === this.session?.id ? this.#heads() : []
        return { token: who?.token ?? '', device, ...(resume.length && { resume }) }
      },
      heads: () => this.#heads(),
      onWelcome: ({ sessions }) => this.#welcome(sessions),
      onPush: frame => this.#hear(frame),
      onUnauthorized: () => void this.#disown(),
      onStatus: status => this.#setStatus(status),
    })
    this.profile = new Profile(store, site, this.ask)
    const target = () => this.account && { base: this.#connection.base, token: this.account.token }
    this.uploads = new Uploads(target, events.onChange)
  }

  /** Goes on as the visitor whom the device knows, and with what other pages left unsent. */
  async start(): Promise<void> {
    this.#stopNetwork = onDisturbance(slept_ms => this.#connection.wake(slept_ms))
    this.#ready = this.#resume()
    await this.#ready
    if (this.#parts.outbox.unsent.length) this.act()
  }

  async #resume(): Promise<void> {
    const { store, site, outbox } = this.#parts
    const [account, earlier] = await Promise.all([
      this.#kept(),
      store.get<Earlier>(['earlier', site]).catch(() => undefined),
      this.profile.load(),
      outbox.adopt(),
    ])
    this.#earlier = earlier
    if (!account) return
    this.profile.isKept = true
    await this.#become(account)
  }

  stop(): void {
    this.#ready = null
    this.#stopNetwork()
    clearTimeout(this.#again)
    this.profile.triggers.stop()
    this.session?.stop()
    this.#connection.close()
  }

  /** The network or the page has come back. */
  wake(): void {
    this.#connection.wake()
    this.uploads.wake()
    void this.#parts.outbox.adopt()
    // Another tab may have made the visitor meanwhile, or said who they are.
    const logouts = this.#logouts
    void this.#kept().then(account => {
      if (logouts === this.#logouts && account && account.session !== this.account?.session) void this.#become(account)
    })
  }

  ask: Ask = (verb, body, onAnswer) => this.#connection.ask(verb, body, onAnswer)

  /** Connects anew, because somebody else is to speak, or to be told what is missing. */
  restart(): void {
    this.#connection.restart()
  }

  // --- who the visitor is

  /** The visitor does something: from now on there has to be one, and the device keeps who it is. */
  act(): void {
    if (!this.profile.isKept) {
      this.profile.isKept = true
      this.profile.keep()
      this.#fallback.store()
      if (this.account) void this.#keep(this.account)
    }
    void this.meet()
  }

  /** Sees to it that there is a visitor. */
  meet(): Promise<void> {
    this.#meeting ??= this.#find().finally(() => {
      this.#meeting = null
    })
    return this.#meeting
  }

  /** Another tab's visitor, or a new one. */
  async #find(): Promise<void> {
    const logouts = this.#logouts
    await this.#ready
    if (!this.#ready || this.account || logouts !== this.#logouts) return
    clearTimeout(this.#again)
    this.#setStatus('connecting')
    try {
      // Two tabs with their first messages are one visitor.
      await alone(`account.${this.#parts.site}`, async () => {
        const account = (await this.#kept()) ?? (await this.#api.visitor(this.#identity))
        if (logouts === this.#logouts) await this.#become(account)
      })
    } catch (error) {
      const isFinal = error instanceof Refused && !error.isTemporary
      this.#isUnavailable = await isLongOverload(error)
      if (isFinal) this.refused = error.status === 404 ? 'no_site' : 'identity_required'
      else this.#again = setTimeout(() => this.meet(), await pauseAfter(error))
      this.#setStatus(isFinal ? 'idle' : 'offline')
    }
  }

  /** Calls run in order. Facts that are set meanwhile are held back from any other verified user's session. */
  identify(identity: Identity): Promise<void> {
    const logouts = this.#logouts
    const user = userOf(identity)
    const held = this.profile.holdFacts()
    const releaseIfSameUser = () => {
      // An anonymous session is merged into the user's, so it is the same person.
      const isSame = !this.account?.user || this.account.user === user
      if (isSame && logouts === this.#logouts) this.profile.releaseFacts(held)
    }
    const previous = this.#identifying
    // Synchronously if possible, so that the facts arrive before the next message.
    if (this.account && !previous) releaseIfSameUser()
    const run = async () => {
      try {
        await previous
        await this.#ready
        await this.#meeting
        releaseIfSameUser()
        if (logouts === this.#logouts) await this.#switchUser(identity, user)
      } finally {
        releaseIfSameUser()
        this.profile.discardFacts(held)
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
    while (this.#ready && this.account && this.#parts.outbox.unsent.length) await sleep(SENT_LOOK_MS)
    const { log, theirRead = 0 } = this.session ?? {}
    const { isMerged, ...account } = await this.#prove(identity)
    if (logouts !== this.#logouts) return
    void this.#keepEarlier(isMerged && log ? { events: log.events, theirRead } : undefined)
    this.#identity = identity
    this.profile.isKept = true
    await this.#become({ ...account, user })
  }

  /** Asks until a node has judged the proof. */
  async #prove(identity: Identity): Promise<Account & { isMerged: boolean }> {
    for (;;) {
      try {
        return await this.#api.visitor(identity, this.account?.token)
      } catch (error) {
        if (!(error instanceof Refused && error.isTemporary) || !this.#ready) throw error
        await sleep(await pauseAfter(error))
      }
    }
  }

  /** If this replaces a verified visitor, their facts are removed from the profile. */
  async #become(account: Account): Promise<void> {
    if (this.#ready === null) return
    if (this.account?.user && account.session !== this.account.session) this.profile.replaceVisitor()
    if (account.session !== this.session?.id) {
      this.session?.stop()
      const { onChange, onLive } = this.#events
      this.session = new Session(account.session, { ask: this.ask, onChange, onLive, onGap: () => this.restart() })
    }
    this.account = account
    this.refused = null
    this.#isUnavailable = false
    // Before anything is sent: the same visitor has to send it again after a reload.
    if (this.profile.isKept) await this.#keep(account)
    if (this.account === account) await this.#parts.outbox.identify(account)
    if (this.#ready === null || this.account !== account) return
    this.restart()
    this.#connection.open()
    this.uploads.wake()
    this.#events.onChange()
  }

  /** The token that just spoke is good no longer: the visitor has logged out, or was erased. */
  async #disown(): Promise<void> {
    const { outbox } = this.#parts
    const isOurs = outbox.speaker.who?.token === this.account?.token
    outbox.disown()
    if (!isOurs) return this.#connection.open()
    this.profile.replaceVisitor()
    await this.#forget()
    if (outbox.unsent.length) await this.meet()
  }

  async logout(): Promise<void> {
    const { store, nodes, site, outbox } = this.#parts
    this.#logouts++
    await this.#ready
    const token = this.account?.token
    clearTimeout(this.#again)
    outbox.clear()
    this.profile.clear()
    this.#fallback.forget()
    const [{ revoked }] = await Promise.all([forgetVisitor(store, nodes, site, token), this.#forget()])
    await revoked
  }

  async #forget(): Promise<void> {
    const token = this.account?.token
    this.#connection.close()
    this.session?.stop()
    this.session = this.account = null
    await this.#keepEarlier(undefined)
    this.#identity = undefined
    this.#isUnavailable = false
    this.#setStatus('idle')
    if ((await this.#kept())?.token === token) await this.#keep(undefined)
  }

  // --- what the visitor does

  transcript(format: 'html' | 'json'): Promise<Blob> {
    return this.#api.transcript(this.account?.token ?? '', format)
  }

  mailTranscript(): Promise<'sent' | 'no_address' | 'later'> {
    return this.#api.mailTranscript(this.account?.token ?? '')
  }

  end(): void {
    this.#isEnding = true
    this.goOn()
  }

  rate(score: number, comment?: string): void {
    this.#rating = { score, ...(comment && { comment }) }
    this.goOn()
  }

  /** What has to wait until everything sent is acked, or until it is known which conversation it is. */
  goOn(): void {
    const { session } = this
    const { outbox } = this.#parts
    if (!session) return
    this.#gateTriggers()
    if (this.#isEnding && !outbox.unsent.length) {
      this.#isEnding = false
      session.end()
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
    const conversation = this.#read(id => ({ agent: id, name: null, picture: null })).count
    const rate = { conversation, ...this.#rating }
    this.#rating = null
    outbox.add({ rate })
  }

  /** The part of the state that comes of the session. */
  draw(agentOf: (id: string) => Agent) {
    const { session, account, status, refused } = this
    const { count: _, ...shown } = this.#read(agentOf)
    const conversation = shown.conversations.at(-1) ?? null
    return {
      ...shown,
      connection: status,
      refused,
      isUnavailable: this.#isUnavailable,
      visitor: account && { visitor: account.visitor, session: account.session },
      hasEarlier: (session?.log.first ?? 1) > 1,
      isLoadingEarlier: session?.isLoading ?? false,
      uploads: this.uploads.list,
      conversation,
      queue: conversation?.state === 'waiting' ? (session?.queue ?? null) : null,
      typing: session?.typing ? agentOf(session.typing) : null,
      isAgentOnline: session?.isAgentOnline ?? null,
      canRate: conversation?.state === 'ended' && conversation.agent !== null,
    }
  }

  #read(agentOf: (id: string) => Agent) {
    const { session } = this
    const { unsent, failed } = this.#parts.outbox
    return timeline({
      earlier: this.#earlier,
      events: session?.log.events ?? [],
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

  acked({ body, cid, files }: Unsent, ack: NonNullable<ServerFrame['ack']>): void {
    this.#hear({ event: eventOf(body, { ...ack, cid }, files) })
  }

  #hear(frame: ServerFrame) {
    const { event, triggers } = frame
    if (triggers) {
      this.profile.triggers.set(triggers)
      this.#gateTriggers()
    } else if (!event) this.session?.hear(frame)
    else {
      // Who is erased is erased under both names.
      if (event.kind === 'erased') void this.#keepEarlier(undefined)
      if (event.session === this.session?.id) this.session.push(event)
      if (event.cid) this.#parts.outbox.settle(event.cid)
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

  #welcome(sessions: readonly { session: string; head: number }[]) {
    this.#askedFirst = 0
    const ours = sessions.find(({ session }) => session === this.session?.id)
    if (ours) {
      this.profile.welcome(ours.session)
      this.session?.welcome(ours.head)
    }
    this.#parts.outbox.restart()
  }

  #setStatus(status: ChatState['connection']) {
    this.status = status
    this.#events.onChange()
  }

  async #keepEarlier(earlier: Earlier | undefined): Promise<void> {
    this.#earlier = earlier
    await this.#parts.store.write([[['earlier', this.#parts.site], earlier]]).catch(() => {})
  }

  /** A device that does not give it has not kept it. */
  #kept(): Promise<Account | undefined> {
    return this.#parts.store.get<Account>(['account', this.#parts.site]).catch(() => undefined)
  }

  #keep(account: Account | undefined): Promise<void> {
    return this.#parts.store.write([[['account', this.#parts.site], account]]).catch(() => {})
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
