// A fake cluster that follows docs/PROTOCOL.md. It drops, delays, duplicates and rejects frames, based on a seed.
import { findLast } from '../../ui/list.ts'
import type { Requests, SendBody, ServerFrame, SessionEvent } from '../frames.ts'
import { eventOf } from '../timeline.ts'
import type { Connect, TransportEvents } from '../transport.ts'

interface Device {
  last: number
  responses: Map<number, ServerFrame>
}

interface FakeSession {
  id: string
  token: string
  events: SessionEvent[]
  devices: Map<string, Device>
  isOpen: boolean
  facts: Record<string, string>
  /** The names of the facts that are form answers. */
  answered: Set<string>
  signedEmail?: string
  mergedInto?: FakeSession | undefined
}

type Frame = { id: number } & { [V in keyof Requests]?: Requests[V] }

export interface Faults {
  /** Each field is a probability per frame, from 0 to 1. */
  lost: number
  refused: number
  /** A duplicate arrives up to 5 s later, even if its connection has closed. */
  doubled: number
  /** The connection breaks, either with a close event or silently. */
  broken: number
}

export const NO_FAULTS: Faults = { lost: 0, refused: 0, doubled: 0, broken: 0 }

export class FakeCluster {
  faults = NO_FAULTS
  isReachable = true
  /** Messages that contain this word are rejected before their number is recorded. */
  rejectedWord = ''
  /** If set, a sign-in merges the anonymous session, and its response takes this much longer. */
  mergeDelayMs: number | null = null
  /** False for a cluster whose upgrade is pending, in which an `about` may replace all facts. */
  keepsFacts = true
  appearance = {}
  sessions = new Map<string, FakeSession>()
  /** The sessions of identified visitors, by user ID. */
  users = new Map<string, FakeSession>()
  sockets = new Set<FakeSocket>()
  /** All received frames, for assertions. */
  received: Frame[] = []
  readonly random: () => number

  constructor(random: () => number) {
    this.random = random
  }

  chance(probability: number): boolean {
    return this.random() < probability
  }

  connect: Connect = (_base, events) => {
    const socket = new FakeSocket(this, events)
    this.sockets.add(socket)
    return socket
  }

  /** A replacement for the global `fetch`. */
  fetch = async (url: string, init?: RequestInit): Promise<Response> => {
    await new Promise(resolve => setTimeout(resolve, 20 + this.random() * 100))
    if (!this.isReachable || this.chance(this.faults.lost)) throw new TypeError('network')
    if (url.endsWith('/logout')) return new Response()
    if (url.endsWith('/transcript/status')) {
      const bearer = new Headers(init?.headers).get('Authorization')
      const own = [...this.sessions.values()].find(({ token }) => bearer === `Bearer ${token}`)
      const email = own?.signedEmail ?? (own?.facts.email || null)
      return Response.json({ can_email: false, email, can_change_email: !own?.signedEmail })
    }
    if (init?.method !== 'POST')
      return Response.json({
        open: true,
        keeps_facts: this.keepsFacts,
        appearance: this.appearance,
        teams: [{ team: 't3', name: 'Sales' }],
      })
    const { identity, was } = JSON.parse(String(init.body))
    const { user = '', hash } = identity?.hmac ?? {}
    if (hash === 'expired') return Response.json({}, { status: 401 })
    const session = this.users.get(user) ?? this.addSession()
    if (user) this.users.set(user, session)
    const merged = this.mergeDelayMs !== null && this.#merge(was, session)
    if (merged) await new Promise(resolve => setTimeout(resolve, this.mergeDelayMs ?? 0))
    return Response.json({ visitor: `v${session.id}`, session: session.id, token: session.token, merged })
  }

  /** Merges the anonymous session with this token, and revokes the token. */
  #merge(token: string | undefined, into: FakeSession): boolean {
    const earlier = [...this.sessions.values()].find(each => each.token === token)
    if (!earlier || [...this.users.values()].includes(earlier)) return false
    if (earlier.isOpen) this.append(earlier, { kind: 'closed', by: { kind: 'system' }, reason: 'merged' })
    this.append(into, { kind: 'merged', earlier: earlier.id, upto: earlier.events.length })
    earlier.token = 'revoked'
    earlier.mergedInto = into
    for (const socket of this.sockets) socket.revoke(earlier)
    return true
  }

  addSession(): FakeSession {
    const id = (this.sessions.size + 1).toString(16).padStart(32, '0')
    const session: FakeSession = {
      id,
      token: `vt_${id}`,
      events: [],
      devices: new Map(),
      isOpen: false,
      facts: {},
      answered: new Set(),
    }
    this.sessions.set(id, session)
    return session
  }

  /** Appends an event from an agent or the system. */
  append(session: FakeSession, event: Partial<SessionEvent> & { kind: string }): SessionEvent {
    const complete: SessionEvent = { session: session.id, seq: session.events.length + 1, ts: Date.now(), ...event }
    session.events.push(complete)
    if (event.kind === 'closed') session.isOpen = false
    for (const socket of this.sockets) socket.catchUp()
    return complete
  }

  /** Applies a send with deduplication: each number is applied once and always gets the same response. */
  apply(session: FakeSession, device: string, { cid, n, session: _, ...body }: Requests['send']): ServerFrame {
    const deviceState = session.devices.get(device) ?? { last: 0, responses: new Map() }
    session.devices.set(device, deviceState)
    if (n > deviceState.last + 1) return { error: { code: 'cid_gap', message: '', expected_n: deviceState.last + 1 } }
    const previous = deviceState.responses.get(n)
    if (previous) return previous.ack ? { ack: { ...previous.ack, dup: true } } : previous
    deviceState.last = n
    const seq = session.events.length + 1
    const response: ServerFrame = { ack: { session: session.id, cid, seq, ts: Date.now() } }
    deviceState.responses.set(n, response)
    const event = eventOf(body as SendBody, { session: session.id, seq, ts: Date.now(), cid })
    session.events.push({ ...event, from: { kind: 'visitor', id: `v${session.id}` } })
    if (event.kind === 'message') session.isOpen = true
    return response
  }
}

export class FakeSocket {
  #cluster: FakeCluster
  #events: TransportEvents
  #session: FakeSession | null = null
  #device = ''
  #cursor = 0
  #isClosed = false
  /** The socket silently drops all frames. */
  #isSilent = false
  #toClient = Date.now()
  #toNode = Date.now()

  constructor(cluster: FakeCluster, events: TransportEvents) {
    this.#cluster = cluster
    this.#events = events
    if (cluster.isReachable) this.#later('toClient', () => events.onOpen())
    else this.#isSilent = true
  }

  /** Runs `action` after a random delay. The frames of one connection stay in order. */
  #later(direction: 'toClient' | 'toNode', action: () => void) {
    const arrivesAt = Math.max(
      Date.now() + 5 + this.#cluster.random() * 60,
      direction === 'toClient' ? this.#toClient : this.#toNode,
    )
    if (direction === 'toClient') this.#toClient = arrivesAt
    else this.#toNode = arrivesAt
    setTimeout(() => {
      if (!this.#isClosed) action()
    }, arrivesAt - Date.now())
  }

  close() {
    this.#isClosed = true
    this.#cluster.sockets.delete(this)
  }

  /** Simulates the death of the node, with or without a close event for the client. */
  break(notifiesClient: boolean) {
    if (notifiesClient) this.#later('toClient', () => this.#end())
    this.#isSilent = true
  }

  #end() {
    this.close()
    this.#events.onClose()
  }

  send(text: string) {
    const { faults } = this.#cluster
    if (this.#cluster.chance(faults.broken)) this.break(this.#cluster.chance(0.5))
    if (this.#isSilent || !this.#cluster.isReachable) return
    const frame = JSON.parse(text) as Frame
    const { send } = frame
    const session = this.#session
    const device = this.#device
    if (send && session && this.#cluster.chance(faults.doubled)) {
      setTimeout(() => {
        this.#cluster.apply(session, device, send)
        for (const socket of this.#cluster.sockets) socket.catchUp()
      }, this.#cluster.random() * 5000)
    }
    this.#later('toNode', () => this.#receive(frame))
  }

  push(frame: ServerFrame) {
    if (this.#isSilent || !this.#cluster.isReachable) return
    if (this.#cluster.chance(this.#cluster.faults.lost)) return this.break(false)
    const text = JSON.stringify(frame)
    this.#later('toClient', () => this.#events.onFrame(text))
  }

  revoke(session: FakeSession) {
    if (session === this.#session) this.push({ error: { code: 'unauthorized', message: '' } })
  }

  /** Pushes all events after the cursor, up to this seq. */
  catchUp(upto = Number.POSITIVE_INFINITY) {
    for (const event of this.#session?.events ?? []) {
      if (event.seq <= this.#cursor || event.seq > upto) continue
      this.#cursor = event.seq
      this.push({ event })
    }
  }

  #receive(frame: Frame) {
    this.#cluster.received.push(frame)
    const { id, hello, send, history, ping, cursor, about } = frame
    if (hello) return this.#hello(id, hello)
    const session = this.#session
    if (!session) return this.push({ id, error: { code: 'hello_expected', message: '' } })
    if (about) this.#about(session, about)
    if (send) this.#send(id, session, send)
    else if (history) {
      const { before = Number.POSITIVE_INFINITY, limit = 50 } = history
      const read = this.#cluster.sessions.get(history.session) ?? session
      if (read !== session && read.mergedInto !== session)
        return this.push({ id, error: { code: 'forbidden', message: '' } })
      const events = read.events.filter(({ seq }) => seq < before).slice(-limit)
      this.push({ id, history: { session: read.id, events, head: read.events.length } })
    } else if (ping) this.push({ id, pong: { heads: [{ session: session.id, head: session.events.length }] } })
    else if (cursor) this.push({ id, cursor: { ...cursor, from: { kind: 'visitor', id: '' } } })
    else this.push({ id, ok: {} })
  }

  #about(session: FakeSession, { facts, form }: Requests['about']) {
    if (!this.#cluster.keepsFacts) session.facts = {}
    for (const [name, value] of Object.entries(facts)) {
      if (form) session.answered.add(name)
      if (form || !session.answered.has(name)) session.facts[name] = value
    }
  }

  #hello(id: number, { token, device, resume }: Requests['hello']) {
    const session = [...this.#cluster.sessions.values()].find(each => each.token === token)
    if (!session) return this.push({ id, error: { code: 'unauthorized', message: '' } })
    this.#session = session
    this.#device = device
    const lastCloseSeq = findLast(session.events, ({ kind }) => kind === 'closed')?.seq ?? 0
    this.#cursor = resume?.[0]?.seq ?? (session.isOpen ? lastCloseSeq : session.events.length)
    const sessions = [{ session: session.id, head: session.events.length }]
    this.push({ id, welcome: { node: 'n1', ping_s: 15, sessions } })
    this.catchUp()
  }

  #send(id: number, session: FakeSession, send: Requests['send']) {
    if (this.#cluster.chance(this.#cluster.faults.refused)) {
      const code = this.#cluster.chance(0.5) ? 'unavailable' : 'overloaded'
      return this.push({ id, error: { code, message: '', retry_after_ms: 100 } })
    }
    const isRefused = this.#cluster.rejectedWord && send.text?.includes(this.#cluster.rejectedWord)
    if (isRefused) return this.push({ id, error: { code: 'bad_request', message: '' } })
    const response = this.#cluster.apply(session, this.#device, send)
    if (response.ack) {
      // The ack replaces the event, so the sender does not also get it as a push.
      this.catchUp(response.ack.seq - 1)
      this.#cursor = Math.max(this.#cursor, response.ack.seq)
    }
    this.push({ id, ...response })
    for (const socket of this.#cluster.sockets) if (socket !== this) socket.catchUp()
  }
}
