// An in-memory site for tests and previews, with the parts of the API and the socket protocol that the console uses.

import type {
  AgentView,
  AttributeView,
  CannedView,
  ConversationView,
  DeskView,
  LabelView,
  LoginView,
  MacroView,
  OnlineView,
  Person,
  ProfileView,
  SuggestedReply,
} from '../../api/types.ts'
import type { LineView, ListFilter, Offer, Seat } from '../../protocol/agent-frames.ts'
import type { BotRecord, Requests, SendBody, ServerFrame, SessionEvent } from '../../protocol/frames.ts'
import type { Connect, TransportEvents } from '../../protocol/transport.ts'
import { isTicket } from '../desk/ownership.ts'
import { HTTP_DEVICE, replyCid } from '../desk/reply-identity.ts'
import type { Ticket } from '../desk/tickets.ts'
import type { SavedView } from '../desk/views.ts'
import { FakeAssist } from './fake-assist.ts'
import { inboxCounts, inboxPage, lineView } from './fake-inbox.ts'

export interface FakeSession {
  /** The deadlines while a reply is due. */
  sla?: LineView['sla']
  view: ConversationView
  events: SessionEvent[]
  team?: string
}

type FakeResponse = { status: number; body?: unknown }
type Event = Partial<SessionEvent> & { kind: string }

export const BOT = { id: 'b1', name: 'Pinemoss assistant' }
const SYSTEM = { kind: 'system' } as const
const MINUTE = 60_000
const INBOX_EVERY_MS = 500

/** The rules of a site whose agents keep their tickets, or of one that still treats them like chats. */
export const ticketRules = (hasOwnership = true) =>
  ({
    ticket_limits: hasOwnership
      ? { capacity: 5, email_requeue_s: 14_400, messaging_requeue_s: 1800, absence_days: 4 }
      : undefined,
  }) as NonNullable<DeskView['rules']>

export class FakeSite {
  readonly sessions = new Map<string, FakeSession>()
  readonly assist = new FakeAssist()
  people: Person[] = [{ agent: 'a1', name: 'Fern', role: 'agent', suspended: false }]
  desk: DeskView = {
    teams: [],
    seats: [{ agent: 'a1', state: 'online', reachable: true, open: 0, offered: 0, capacity: 6, teams: [] }],
    queued: 0,
    aside: 0,
  }
  labels: LabelView[] = []
  profiles: ProfileView[] = []
  logins: LoginView[] = []
  seat: Seat = { state: 'online', offers: [], mentions: [] }
  canned: CannedView[] = []
  macros: MacroView[] = []
  /** The knowledge base. Every entry is suggested for every text. */
  entries: SuggestedReply[] = []
  /** Every request, for tests that count them. */
  requests: { path: string; body: unknown }[] = []
  views: SavedView[] = []
  attributes: AttributeView[] = []
  online: OnlineView[] = []
  tickets: Ticket[] = []
  /** Fixed responses to GET requests, by path. */
  readonly fixed = new Map<string, unknown>()
  /** The probabilities that a request or a response is lost. */
  faults = { lostRequests: 0, lostResponses: 0 }
  /** Every request and connection attempt fails. */
  isDown = false
  /** The URL of every request. */
  urls: URL[] = []
  /** The sessions of a shard that has no leader. */
  unavailableSessions: readonly string[] = []
  /** The parts of a conversation's pane that cannot be read. */
  missingParts: readonly string[] = []
  /** The server's clock. */
  now = () => Date.now()
  #random: () => number
  #sockets = new Set<TransportEvents>()
  /** The sockets that subscribe to inbox changes. */
  #inboxSubscribers = new Map<TransportEvents, readonly ListFilter[] | undefined>()
  #changed = new Set<string>()
  /** The tickets whose events are not pushed until a ping names them. */
  #deferred = new Set<string>()
  #responses = new Map<string, FakeResponse>()

  constructor(random: () => number = Math.random) {
    this.#random = random
  }

  // --- Events at the site

  /** Adds a visitor who has not written yet. */
  add(session: string, facts: Record<string, string> = {}, more: Partial<ConversationView> = {}): FakeSession {
    const view: ConversationView = {
      session,
      visitor: `v-${session}`,
      state: 'closed',
      conversation: null,
      agent: null,
      last_agent: null,
      head: 0,
      labels: [],
      attributes: { visitor: {}, conversation: {} },
      rating: null,
      identified: false,
      facts: Object.entries(facts).map(([name, value]) => ({ name, value })),
      channel: 'web',
      snoozed_until_ms: null,
      visitor_cursor: { received: 0, read: 0 },
      agent_cursor: { received: 0, read: 0 },
      ...more,
    }
    const created = { view, events: [] }
    this.sessions.set(session, created)
    return created
  }

  append(session: string, event: Event, ago_ms = 0): SessionEvent {
    const stored = this.sessions.get(session) ?? this.add(session)
    const seq = stored.events.length + 1
    const fullEvent = { session, seq, ts: this.now() - ago_ms, ...event }
    stored.events.push(fullEvent)
    stored.view = next(withQueue(stored.view, fullEvent), fullEvent)
    this.#count()
    this.changed(session)
    // The agent receives the events of their own conversations, and changes of state.
    const isPushed =
      stored.view.agent === 'a1' || ['closed', 'snoozed', 'queued', 'reopened', 'assigned'].includes(event.kind)
    if (isPushed && !this.#deferred.has(session)) this.push({ event: fullEvent })
    if (stored.view.agent !== 'a1') this.#deferred.delete(session)
    return fullEvent
  }

  visitor(session: string, text: string, ago_ms = 0): SessionEvent {
    return this.append(session, { kind: 'message', from: { kind: 'visitor', id: `v-${session}` }, text }, ago_ms)
  }

  agent(session: string, text: string, ago_ms = 0, agent = 'a1'): SessionEvent {
    return this.append(session, { kind: 'message', from: { kind: 'agent', id: agent }, text }, ago_ms)
  }

  /** A bot's answer and its record. */
  bot(session: string, text: string, record: Partial<BotRecord>, more: Partial<SessionEvent> = {}): void {
    this.append(session, { kind: 'message', from: SYSTEM, bot: BOT, text, ...more })
    this.#record(session, record)
  }

  handOff(session: string, record: Partial<BotRecord>): void {
    this.append(session, { kind: 'queued', by: SYSTEM })
    this.#record(session, record)
  }

  botNote(session: string, text: string): void {
    this.append(session, { kind: 'note', from: SYSTEM, bot: BOT, text })
  }

  #record(session: string, part: Partial<BotRecord>) {
    const blank = { step: null, entries: [], confidence: null, question_seq: null, handoff: null, steps: [] }
    const record = { ...blank, ...part }
    this.append(session, { kind: 'note', from: SYSTEM, text: 'English fallback', bot: { ...BOT, record } })
  }

  assign(session: string, agent = 'a1', ago_ms = 0): void {
    this.append(session, { kind: 'assigned', agent }, ago_ms)
  }

  offer(session: string, left_ms = 30_000): Offer {
    const offer = { session, offer: this.seat.offers.length + 1, until: this.now() + left_ms }
    this.updateSeat({ offers: [...this.seat.offers, offer] })
    return offer
  }

  updateSeat(seat: Partial<Seat>): void {
    this.seat = { ...this.seat, ...seat }
    this.push({ seat: this.seat })
  }

  push(frame: ServerFrame): void {
    for (const socket of this.#sockets) socket.onFrame(JSON.stringify(frame))
  }

  /** Schedules a push of the session's inbox row. */
  changed(session: string): void {
    if (this.#inboxSubscribers.size === 0) return
    if (this.#changed.size === 0) setTimeout(() => this.#pushInbox(), INBOX_EVERY_MS)
    this.#changed.add(session)
  }

  #pushInbox() {
    const lines = [...this.#changed].flatMap(session => {
      const stored = this.sessions.get(session)
      return stored ? [lineView(stored)] : []
    })
    this.#changed.clear()
    for (const [socket, lists] of this.#inboxSubscribers) {
      const isShown = (line: LineView) => lists?.some(list => isInList(list, line)) ?? true
      const moved = lines.filter(line => !isShown(line)).map(({ session }) => session)
      socket.onFrame(JSON.stringify({ inbox: { lines: lines.filter(isShown), ...(lists && { moved }) } }))
    }
  }

  /** Loses the changes that were not pushed yet, and asks for a reload. */
  changeLeader(): void {
    this.#changed.clear()
    for (const socket of this.#inboxSubscribers.keys()) socket.onFrame('{"inbox":{"lines":[],"reload":true}}')
  }

  #count() {
    const all = [...this.sessions.values()].map(({ view }) => view)
    const own = all.filter(({ state, agent }) => state === 'open' && agent === 'a1').length
    this.desk = {
      ...this.desk,
      queued: all.filter(({ state }) => state === 'waiting').length,
      aside: all.filter(({ state }) => state === 'snoozed').length,
      seats: this.desk.seats.map(seat => (seat.agent === 'a1' ? { ...seat, open: own } : seat)),
    }
  }

  // --- The socket

  connect: Connect = (_, events) => {
    let isOpen = true
    let device = ''
    const close = () => {
      isOpen = false
      this.#sockets.delete(events)
      this.#inboxSubscribers.delete(events)
    }
    const sendFrame = (frame: ServerFrame) => setTimeout(() => isOpen && events.onFrame(JSON.stringify(frame)), 1)
    setTimeout(() => {
      if (!isOpen) return
      if (!this.isDown) return events.onOpen()
      close()
      events.onClose()
    }, 1)
    return {
      close,
      send: text => {
        if (this.isDown) return
        const { id, hello, ping, inbox, send } = JSON.parse(text)
        if (hello) {
          device = hello.device
          this.#sockets.add(events)
          this.#welcome(id, hello, sendFrame)
        } else if (send) {
          setTimeout(() => isOpen && this.#handleSend(events, id, device, send), 1)
        } else if (ping) {
          for (const { session, seq } of ping.heads ?? []) {
            const events = this.#deferred.delete(session) ? this.sessions.get(session)?.events : undefined
            for (const event of events?.slice(seq) ?? []) sendFrame({ event })
          }
          sendFrame({ id, pong: { heads: [] } })
        } else if (inbox) {
          if (inbox.on) this.#inboxSubscribers.set(events, inbox.lists)
          else this.#inboxSubscribers.delete(events)
          sendFrame({ id, ok: {} })
        } else sendFrame({ id, ok: {} })
      },
    }
  }

  #handleSend(socket: TransportEvents, id: number, device: string, { session, cid, ...body }: Requests['send']) {
    if (this.isDown || this.#random() < this.faults.lostRequests) return
    this.requests.push({ path: `${session}/send`, body })
    // The sender gets the ack instead of the event.
    this.#sockets.delete(socket)
    const response = this.#once(`${device} ${cid}`, () =>
      this.#respond('POST', `conversations/${session}/events`, new URLSearchParams(), body),
    )
    this.#sockets.add(socket)
    if (this.#random() < this.faults.lostResponses) return
    const ack = { session, cid, ...(response.body as object) }
    socket.onFrame(JSON.stringify(response.status === 200 ? { id, ack } : { id, error: { code: 'forbidden' } }))
  }

  #once(key: string | null, respond: () => FakeResponse): FakeResponse {
    const response = (key && this.#responses.get(key)) || respond()
    if (key) this.#responses.set(key, response)
    return response
  }

  #welcome(id: number, { resume = [], defer_tickets }: Requests['hello'], sendFrame: (frame: ServerFrame) => void) {
    const own = [...this.sessions.values()].filter(({ view }) => view.state === 'open' && view.agent === 'a1')
    const isDeferred = ({ view }: FakeSession) =>
      defer_tickets && isTicket(view) && !resume.some(({ session }) => session === view.session)
    this.#deferred = new Set(own.filter(isDeferred).map(({ view }) => view.session))
    const mine = own.filter(each => !isDeferred(each))
    const sessions = mine.map(({ view }) => ({ session: view.session, head: view.head }))
    sendFrame({ id, welcome: { node: 'n1', ping_s: 15, sessions } })
    for (const { view, events } of mine) {
      const from = resume.find(({ session }) => session === view.session)?.seq ?? 0
      for (const event of events.slice(from)) sendFrame({ event })
    }
    sendFrame({ seat: this.seat })
  }

  /** Closes every connection. With `isDown`, reconnecting fails too. */
  disconnect(isDown = false): void {
    this.isDown = isDown
    for (const socket of [...this.#sockets]) {
      this.#sockets.delete(socket)
      this.#inboxSubscribers.delete(socket)
      socket.onClose()
    }
  }

  // --- The API

  fetch = async (address: string | URL | Request, init: RequestInit = {}): Promise<Response> => {
    const url = new URL(String(address), 'http://node/')
    const path = url.pathname.replace(/^.*\/v1\//, '')
    await new Promise(resolve => setTimeout(resolve, 1))
    if (this.isDown || this.#random() < this.faults.lostRequests) throw new TypeError('no network')
    const headers = new Headers(init.headers)
    const body = typeof init.body === 'string' ? JSON.parse(init.body) : {}
    let key = headers.get('Idempotency-Key')
    if (key && body.text && path.endsWith('/events')) {
      const token = headers.get('Authorization')?.replace('Bearer ', '') ?? ''
      key = await replyCid(token, key, body).then(
        cid => `${HTTP_DEVICE} ${cid}`,
        () => key,
      )
    }
    this.requests.push({ path, body })
    this.urls.push(url)
    if (path.endsWith('/assist')) return this.assist.respond()
    const response = this.#once(key, () => this.#respond(init.method ?? 'GET', path, url.searchParams, body))
    if (this.#random() < this.faults.lostResponses) throw new TypeError('the answer was lost')
    const text = response.body === undefined ? null : JSON.stringify(response.body)
    return new Response(text, { status: response.status, headers: { 'Content-Type': 'application/json' } })
  }

  #respond(method: string, path: string, query: URLSearchParams, body: Record<string, unknown>): FakeResponse {
    const ok = (json: unknown): FakeResponse => ({ status: 200, body: json })
    const [first = '', session = '', action = ''] = path.split('/')
    if (method === 'GET' && this.fixed.has(path)) return ok(this.fixed.get(path))
    if (first === 'conversations' && session)
      return this.#respondForSession(method, session, action, query, body as unknown as SendBody & Offer)
    if (path === 'me/seat' && method === 'PUT') this.updateSeat({ state: body.state as Seat['state'] })
    if (first === 'me' && session === 'mentions') this.updateSeat({ mentions: [] })
    if (first === 'views' && session) return this.#changeView(method, decodeURIComponent(session), body)
    const partial = this.unavailableSessions.length > 0
    if (path === 'search' && partial && !query.has('allow_partial')) return { status: 503 }
    const available = [...this.sessions.values()].filter(({ view }) => !this.unavailableSessions.includes(view.session))
    const all = [...this.sessions.values()].map(({ view }) => view)
    const waiting = all.filter(({ state }) => state === 'waiting')
    const option = (name: string) => query.get(name)
    const routes: Record<string, () => unknown> = {
      'agents/login': () => ({ agent: 'a1', token: 'at_1' }),
      me: () => ({ agent: this.people[0] }),
      'me/seat': () => this.seat,
      'me/profile': () => this.#profile(method === 'PUT' ? (body as { name: string }) : {}),
      'me/password': () => {
        this.push({ error: { code: 'unauthorized', message: 'the token is not valid' } })
        this.disconnect()
        return { agent: 'a1', token: 'at_2' }
      },
      'me/sign-in': () => ({
        has_password: true,
        totp: true,
        recovery_codes_left: 8,
        passkeys: [{ id: 'a2V5', name: 'Work laptop', origin: 'https://chat.example', created_ms: 0, used_ms: null }],
        sso_label: 'Okta',
        sso_linked: false,
        second_factor_required: false,
      }),
      'me/logins': () => ({ logins: this.logins }),
      labels: () => ({ labels: this.labels }),
      desk: () => ({
        ...this.desk,
        seats: this.desk.seats.filter(({ agent }) => option('seats') !== 'mine' || agent === 'a1'),
      }),
      agents: () => ({ agents: this.people.map(person => this.#agentView(person)), next: null }),
      canned: () => ({ canned: this.canned }),
      macros: () => ({ macros: this.macros }),
      assist: () => ({ on: this.assist.isOn }),
      knowledge: () => ({ total: this.entries.length }),
      views: () => ({ views: this.views }),
      attributes: () => ({ attributes: this.attributes }),
      'visitors/online': () => ({ visitors: this.online, count: this.online.length, next: null }),
      queue: () => ({
        waiting: waiting.map(({ session, conversation }) => ({ session, conversation })),
        total: waiting.length,
      }),
      inbox: () => ({ ...inboxPage(available, query), partial }),
      'inbox/counts': () => ({
        ...inboxCounts(available),
        partial,
        ...(option('summary') && { agents: [], online_visitors: { count: this.online.length, partial: false } }),
      }),
      'inbox/lines': () => {
        const requested = query.get('sessions')?.split(',') ?? []
        const stored = requested
          .filter(id => !this.unavailableSessions.includes(id))
          .flatMap(id => this.sessions.get(id) ?? [])
        return { lines: stored.map(lineView), partial }
      },
      tickets: () => ({
        tickets: this.tickets.filter(each => query.get('sessions')?.split(',').includes(each.session)),
        partial,
      }),
      search: () => {
        const hits = this.#search(query)
        const limit = Number(option('limit') ?? 20)
        return { hits: hits.slice(0, limit), next: hits.length > limit ? 'more' : null, partial }
      },
    }
    const response = routes[path]
    return response ? ok(response()) : { status: method === 'GET' ? 404 : 204 }
  }

  #agentView(person: Person): AgentView {
    const profile = this.profiles.find(({ agent }) => agent === person.agent)
    return {
      ...person,
      invited: person.invited ?? false,
      display_name: profile?.name ?? null,
      picture: profile?.picture ?? null,
    }
  }

  #profile(change: Partial<ProfileView>): ProfileView {
    const known = this.profiles.find(({ agent }) => agent === 'a1') ?? { agent: 'a1', name: null, picture: null }
    const profile = { ...known, ...change }
    this.profiles = [...this.profiles.filter(({ agent }) => agent !== 'a1'), profile]
    return profile
  }

  #changeView(method: string, name: string, body: Record<string, unknown>): FakeResponse {
    if (method === 'PUT' && !/^[^/]{1,100}$/.test(name)) return { status: 422 }
    this.views = this.views.filter(view => view.name !== name)
    if (method === 'DELETE') return { status: 204 }
    const view = { ...(body as Omit<SavedView, 'name'>), name }
    this.views.push(view)
    return { status: 200, body: view }
  }

  #search(query: URLSearchParams) {
    const [q, state] = [query.get('q')?.toLowerCase() ?? '', query.get('state')]
    return [...this.sessions.values()]
      .filter(({ view }) => !this.unavailableSessions.includes(view.session))
      .filter(({ view }) => !state || state.split(',').includes(view.state))
      .flatMap(({ view, events }) =>
        events
          .filter(({ kind, text }) => (kind === 'message' || kind === 'note') && text?.toLowerCase().includes(q))
          .map(({ seq, ts, from, text = '' }) => ({
            session: view.session,
            seq,
            ts,
            by: from?.kind ?? 'system',
            author: from?.kind === 'agent' ? from.id : null,
            state: view.state,
            agent: view.agent,
            snippet: [{ text, found: false }],
          })),
      )
      .sort((a, b) => b.ts - a.ts)
  }

  #pane(stored: FakeSession, query: URLSearchParams) {
    const { session } = stored.view
    const ticket = this.tickets.find(each => each.session === session)
    const isSide = (other: string) =>
      this.tickets.some(each => each.session === other && each.side && each.linked?.[0] === session)
    const parts: Record<string, unknown> = {
      conversation: stored.view,
      customer: this.fixed.get(`conversations/${session}/customer`),
      emails: this.fixed.get(`conversations/${session}/emails`),
      ticket: ticket && { ticket, sides: ticket.side ? [] : (ticket.linked ?? []).filter(isSide) },
      sla: lineView(stored).sla,
      presence: { visitors: this.online.filter(each => each.session === session), partial: false },
    }
    const include = query.get('include')?.split(',') ?? []
    const missing = include.filter(part => this.missingParts.includes(part))
    const found = include.filter(part => !missing.includes(part)).map(part => [part, parts[part] ?? null])
    const events = include.includes('conversation') ? stored.events.slice(Number(query.get('after'))).slice(-100) : []
    return { ...Object.fromEntries(found), events, missing }
  }

  #respondForSession(
    method: string,
    session: string,
    action: string,
    query: URLSearchParams,
    body: SendBody & Offer,
  ): FakeResponse {
    const stored = this.sessions.get(session)
    if (!stored || action === 'customer') return { status: 404 }
    if (action === 'pane') return { status: 200, body: this.#pane(stored, query) }
    const from = { kind: 'agent', id: 'a1' } as const
    if (action === 'events' && method === 'GET') {
      const [after, before, limit] = ['after', 'before', 'limit'].map(name => Number(query.get(name) ?? 0))
      const events = stored.events.filter(({ seq }) => seq > (after ?? 0) && (!before || seq < before))
      const page = after ? events.slice(0, limit || 50) : events.slice(-(limit || 50))
      return { status: 200, body: { events: page, head: stored.events.length } }
    }
    if (action === 'events' || (action === 'emails' && method === 'POST')) {
      const { state, channel } = stored.view
      if (body.text !== undefined && stored.view.agent !== 'a1') return { status: 422 }
      if (body.snooze && stored.view.agent !== 'a1') return { status: 403 }
      if (body.reopen && state === 'open') return { status: 409 }
      const { seq, ts } = this.append(session, { from, ...eventOf(body) })
      // An undone answer reopens its ticket, and a reopened ticket returns to its agent.
      const isEnded = channel === 'email' && state === 'closed'
      if (isEnded && body.recall) this.append(session, { kind: 'reopened', from: SYSTEM, conversation: 1 })
      if (isEnded && (body.recall || body.reopen)) this.assign(session)
      if (channel === 'email' && state === 'snoozed' && body.reopen) this.assign(session)
      return { status: 200, body: { seq, ts, dup: false } }
    }
    if (action === 'accept' || action === 'take') {
      if (stored.view.state !== 'waiting') return { status: 409 }
      this.updateSeat({ offers: this.seat.offers.filter(offer => offer.session !== session) })
      this.assign(session)
    }
    if (action === 'suggestions') return { status: 200, body: { suggestions: this.entries } }
    if (action === 'takeover') {
      if (stored.view.state !== 'bot') return { status: 409 }
      this.handOff(session, { handoff: 'taken_over' })
      this.assign(session)
      return { status: 204 }
    }
    if (action === 'decline') this.updateSeat({ offers: this.seat.offers.filter(({ offer }) => offer !== body.offer) })
    const { read = stored.view.head } = (body ?? {}) as { read?: number }
    const hasUnread = stored.events.some(
      one => one.seq > read && one.kind === 'message' && one.from?.kind === 'visitor',
    )
    if (action === 'close' && hasUnread) return { status: 409 }
    if (action === 'close' && stored.view.state !== 'closed') this.append(session, { kind: 'closed', by: from })
    if (action === 'transfer') {
      const { agent } = body as { agent?: string }
      if (this.people[0]?.role === 'agent' && stored.view.agent !== 'a1' && agent !== 'a1') return { status: 403 }
      this.append(session, agent ? { kind: 'assigned', agent } : { kind: 'queued', by: from })
    }
    return { status: 200, body: stored.view }
  }
}

const isInList = ({ states, agent, team }: ListFilter, line: LineView) =>
  (!states || states.includes(line.state)) && (!agent || agent === line.agent) && (!team || team === line.team)

/** Builds the event that the server creates for a send request. */
function eventOf({
  text,
  reply_to,
  attachments = [],
  note,
  edit,
  recall,
  react,
  label,
  snooze,
  reopen,
}: SendBody): Event {
  if (note) return { kind: 'note', ...note }
  if (edit) return { kind: 'edited', ...edit }
  if (recall) return { kind: 'recalled', ...recall }
  if (react) return { kind: 'reaction', ...react }
  if (label) return { kind: 'label', ...label }
  if (snooze) return { kind: 'snoozed', ...snooze }
  if (reopen) return { kind: 'reopened', ...reopen }
  const files = attachments.map(id => ({ id, name: id, type: 'text/plain', bytes: 1, url: `/v1/files/${id}` }))
  return { kind: 'message', text: text ?? '', attachments: files, ...(reply_to && { reply_to }) }
}

/** Returns the session's state after an event. */
/** Like the node, it queues a reply on a channel until a delivery event reports the result. */
function withQueue(view: ConversationView, { kind, seq, from, bot, delivery }: SessionEvent): ConversationView {
  if (!view.link) return view
  const queued = view.link.queued.filter(each => each !== delivery?.of)
  if (delivery?.state === 'queued') queued.push(delivery.of)
  else if (kind === 'message' && (from?.kind === 'agent' || bot)) queued.push(seq)
  return { ...view, link: { ...view.link, queued } }
}

function next(view: ConversationView, event: SessionEvent): ConversationView {
  const { kind, seq: head, label = '', agent = null, until = null } = event
  const conversation = view.conversation ?? (event.conversation || Math.ceil(head / 2))
  if (kind === 'message' && event.from?.kind === 'visitor' && view.state === 'closed')
    return { ...view, head, state: 'waiting', conversation }
  if (kind === 'message' && event.bot) return { ...view, head, state: 'bot', bot: BOT }
  if (kind === 'assigned') return { ...view, head, state: 'open', agent, last_agent: agent, conversation }
  if (kind === 'queued' || kind === 'reopened')
    return { ...view, head, state: 'waiting', agent: null, conversation, snoozed_until_ms: null }
  if (kind === 'snoozed') return { ...view, head, state: 'snoozed', agent: null, snoozed_until_ms: until }
  if (kind === 'closed') return { ...view, head, state: 'closed', agent: null, conversation: null }
  if (kind === 'rated')
    return { ...view, head, rating: { conversation: event.conversation ?? 1, score: event.score ?? 0 } }
  if (kind === 'label') {
    const others = view.labels.filter(each => each !== label)
    return { ...view, head, labels: event.on === false ? others : [...others, label] }
  }
  return { ...view, head }
}

export const minutes = (count: number) => count * MINUTE
