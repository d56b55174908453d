// One living connection to some node: says hello, notices silence, and goes on with the next node. Knows frames, not what
// they mean to a chat.
import { DISCONNECTED, encode, type Requests, type ServerFrame } from './frames.ts'
import { heartbeatMsMax, isOffline } from './network.ts'
import type { Connect, Transport } from './transport.ts'

/** A node that is silent for so long while something is awaited is taken for dead. On slow networks it is more. */
export const SILENCE_MS = 3000
const SILENCE_MS_MAX = 10_000
const PAUSE_MS_MIN = 200
const PAUSE_MS_MAX = 8000
/** The first ping behind a lost connection. Each pong doubles the time to the next one. */
const HEARTBEAT_MS_MIN = 3000
/** A connection that held for so long was a good one: the next pause is the shortest again. */
const GOOD_AFTER_MS = 5000

/** Nodes end the connection of a client that was silent for so long. */
const GIVEN_UP_AFTER_MS = 45_000

/** Requests that are sent again after `rate_limited`. The outbox retries messages itself, to keep their order. */
const RETRIED = new Set<keyof Requests>(['history', 'cursor', 'about'])

export interface ConnectionEvents {
  /** Who speaks on the next connection, and what is there already. */
  hello(): Requests['hello']
  heads(): { session: string; seq: number }[]
  onWelcome(welcome: NonNullable<ServerFrame['welcome']>): void
  onPush(frame: ServerFrame): void
  /** Undefined if the frame needs no decryption. Later frames wait for the result. It must not reject. */
  decrypt?(frame: ServerFrame): Promise<ServerFrame> | undefined
  /** The token is not, or no longer, good. The connection has ended and does not come back by itself. */
  onUnauthorized(): void
  onStatus(status: 'connecting' | 'online' | 'offline'): void
}

interface PendingRequest {
  at: number
  onAnswer: ((frame: ServerFrame) => void) | undefined
}

export class Connection {
  /** The address of the node that is talked to, or tried next. */
  get base(): string {
    return this.#nodes[this.#node % this.#nodes.length] as string
  }

  #nodes: readonly string[]
  #connect: Connect
  #events: ConnectionEvents
  #node = 0
  #transport: Transport | null = null
  #isReady = false
  #welcomedAt = 0
  /** Connections in a row that came to nothing: a slow network needs more time to make one. */
  #misses = 0
  #pause = PAUSE_MS_MIN
  #nextId = 1
  #asks = new Map<number, PendingRequest>()
  /** Rate-limited requests, by the timer that sends them again. */
  #delayed = new Map<ReturnType<typeof setTimeout>, PendingRequest['onAnswer']>()
  #lastAbout: unknown
  /** Resolves when all frames received so far have been handled. Null if none is waiting. */
  #backlog: Promise<void> | null = null
  #receivedAt = 0
  #roundTrip = 0
  #pingEvery = 15_000
  #heartbeat = Number.POSITIVE_INFINITY
  #isPinged = false
  #isToRestart = false
  #retry: ReturnType<typeof setTimeout> | undefined
  #ping: ReturnType<typeof setTimeout> | undefined
  #watch: ReturnType<typeof setTimeout> | undefined
  #patience: ReturnType<typeof setTimeout> | undefined

  constructor(nodes: readonly string[], connect: Connect, events: ConnectionEvents) {
    this.#nodes = nodes
    this.#connect = connect
    this.#events = events
  }

  get isReady(): boolean {
    return this.#isReady
  }

  /** Connects, unless it does already. */
  open(): void {
    if (this.#transport || this.#retry) return
    this.#reportOffline()
    this.#dial()
  }

  /** Ends the connection until the next `open`. */
  close(): void {
    this.#drop()
    clearTimeout(this.#retry)
    clearTimeout(this.#patience)
    this.#retry = this.#patience = undefined
  }

  /** A new connection to the same node at once, because somebody else speaks from now on. */
  restart(): void {
    if (!this.#transport) return
    this.#drop()
    this.open()
  }

  /** The same as soon as no answer is awaited: the connection works, and there is a better one. */
  restartWhenIdle(): void {
    if (this.#asks.size) this.#isToRestart = true
    else this.restart()
  }

  /**
   * The network or the page has come back: do not wait for timers, which browsers slow down or stop. `slept_ms`: the
   * machine slept for so long.
   */
  wake(slept_ms = 0): void {
    if (slept_ms > GIVEN_UP_AFTER_MS) this.restart()
    if (this.#isReady) this.#sendPing()
    else if (this.#retry) {
      clearTimeout(this.#retry)
      this.#retry = undefined
      this.#pause = PAUSE_MS_MIN
      this.#dial()
    }
  }

  /** False when there is no connection: nothing was sent, and `onAnswer` is not called. */
  request<V extends keyof Requests>(verb: V, body: Requests[V], onAnswer?: (frame: ServerFrame) => void): boolean {
    if (!this.#isReady) return false
    if (verb === 'about') this.#lastAbout = body
    this.#write(verb, body, frame => {
      const wait = RETRIED.has(verb) && frame.error?.code === 'rate_limited' ? frame.error.retry_after_ms : undefined
      if (wait === undefined) return onAnswer?.(frame)
      const timer = setTimeout(() => {
        this.#delayed.delete(timer)
        // An older `about` must not overwrite a newer one.
        if (verb === 'about' && body !== this.#lastAbout) onAnswer?.(frame)
        else this.request(verb, body, onAnswer)
      }, wait)
      this.#delayed.set(timer, onAnswer)
    })
    return true
  }

  #write<V extends keyof Requests>(verb: V, body: Requests[V], onAnswer?: (frame: ServerFrame) => void) {
    const id = this.#nextId++
    this.#asks.set(id, { at: Date.now(), onAnswer })
    this.#transport?.send(encode(id, verb, body))
    this.#watch ??= setTimeout(() => this.#checkTimeout(), this.#timeoutMs())
  }

  /** Short breaks are worth no word. */
  #reportOffline() {
    if (this.#patience) return
    this.#events.onStatus('connecting')
    this.#patience = setTimeout(() => this.#events.onStatus('offline'), isOffline() ? 0 : SILENCE_MS)
  }

  #dial() {
    const begun = Date.now()
    let opened = begun
    this.#receivedAt = begun
    const transport = this.#connect(this.base, {
      onOpen: () => {
        // Another transport that opens has its own time to answer.
        opened = this.#receivedAt = Date.now()
        if (this.#asks.size) return
        this.#write('hello', this.#events.hello(), frame => {
          this.#roundTrip = Date.now() - opened
          this.#handleWelcome(frame)
        })
      },
      onFrame: text => this.#receive(text),
      onClose: () => this.#handleDisconnect(),
    })
    this.#transport = transport
    // A network without a way to the node tells nothing at all.
    this.#watch = setTimeout(() => this.#checkTimeout(begun), this.#timeoutMs())
  }

  #timeoutMs() {
    const wanted = this.#isReady ? 4 * this.#roundTrip : SILENCE_MS * (1 + this.#misses / this.#nodes.length)
    return Math.min(Math.max(SILENCE_MS, wanted), SILENCE_MS_MAX)
  }

  /** `since` when the node was to answer, if nothing was asked yet. */
  #checkTimeout(since?: number) {
    this.#watch = undefined
    const [oldest] = this.#asks.values()
    const awaited = oldest?.at ?? (this.#isReady ? undefined : since)
    if (awaited === undefined) return
    const left = Math.max(awaited, this.#receivedAt) + this.#timeoutMs() - Date.now()
    if (left <= 0) this.#handleDisconnect()
    else this.#watch = setTimeout(() => this.#checkTimeout(since), left)
  }

  #receive(text: string) {
    this.#receivedAt = Date.now()
    const frame = JSON.parse(text) as ServerFrame
    const decrypted = this.#events.decrypt?.(frame)
    if (!decrypted && !this.#backlog) return this.#handleFrame(frame)
    const transport = this.#transport
    const backlog: Promise<void> = Promise.all([decrypted ?? frame, this.#backlog?.catch(console.error)]).then(
      ([ready]) => {
        if (this.#backlog === backlog) this.#backlog = null
        if (this.#transport === transport) this.#handleFrame(ready)
      },
    )
    this.#backlog = backlog
  }

  #handleFrame(frame: ServerFrame) {
    const ask = this.#asks.get(frame.id ?? -1)
    if (frame.id !== undefined) this.#asks.delete(frame.id)
    if (frame.error?.code === 'unauthorized') {
      this.close()
      this.#events.onUnauthorized()
    } else if (frame.drain) {
      this.#handleDisconnect(frame.drain.retry_ms * (1 + Math.random()))
    } else if (ask) {
      ask.onAnswer?.(frame)
    } else {
      this.#events.onPush(frame)
    }
    if (this.#isToRestart && this.#isReady) this.restartWhenIdle()
  }

  #handleWelcome({ welcome, error }: ServerFrame) {
    if (!welcome) return this.#handleDisconnect(error?.retry_after_ms)
    this.#isReady = true
    this.#welcomedAt = this.#receivedAt
    this.#misses = 0
    clearTimeout(this.#patience)
    this.#patience = undefined
    this.#isPinged = false
    this.#pingEvery = welcome.ping_s * 1000
    this.#schedulePing()
    this.#events.onStatus('online')
    this.#events.onWelcome(welcome)
  }

  #schedulePing() {
    const wait = Math.min(Math.max(this.#heartbeat, this.#timeoutMs()), heartbeatMsMax(this.#pingEvery))
    clearTimeout(this.#ping)
    this.#ping = setTimeout(() => {
      // What the node pushes does not say that it hears us: only a pong does.
      if (this.#isPinged) this.#handleDisconnect()
      else this.#sendPing()
    }, wait)
  }

  #sendPing() {
    if (!this.#isPinged) {
      this.#isPinged = true
      const asked = Date.now()
      this.#write('ping', { heads: this.#events.heads() }, frame => {
        if (frame.error) return
        this.#isPinged = false
        this.#heartbeat *= 2
        // From here, not from the timer before: browsers slow down chains of timers in hidden tabs to one a minute, and
        // nodes end connections that are silent for 45 s.
        this.#schedulePing()
        this.#roundTrip = (this.#roundTrip + Date.now() - asked) / 2
        this.#events.onPush(frame)
      })
    }
    this.#schedulePing()
  }

  /** Ends the transport and tells everybody who waits. */
  #drop() {
    const asks = this.#asks
    const delayed = this.#delayed
    this.#transport?.close()
    this.#transport = this.#backlog = null
    this.#isReady = this.#isToRestart = false
    this.#asks = new Map()
    this.#delayed = new Map()
    clearTimeout(this.#ping)
    clearTimeout(this.#watch)
    this.#watch = undefined
    for (const ask of asks.values()) ask.onAnswer?.({ error: DISCONNECTED })
    for (const [timer, onAnswer] of delayed) {
      clearTimeout(timer)
      onAnswer?.({ error: DISCONNECTED })
    }
  }

  #handleDisconnect(wait?: number) {
    if (!this.#transport) return
    const now = Date.now()
    const wasGood = this.#isReady && now - this.#welcomedAt > GOOD_AFTER_MS
    if (this.#isReady) this.#heartbeat = HEARTBEAT_MS_MIN
    else this.#misses++
    this.#drop()
    this.#node++
    if (wasGood) this.#pause = PAUSE_MS_MIN
    this.#reportOffline()
    this.#retry = setTimeout(
      () => {
        this.#retry = undefined
        this.#dial()
      },
      wait ?? this.#pause * (0.5 + Math.random() / 2),
    )
    this.#pause = Math.min(this.#pause * 2, PAUSE_MS_MAX)
  }
}
