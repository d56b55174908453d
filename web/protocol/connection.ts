// Maintains one connection to the cluster: sends `hello`, detects timeouts and fails over to the next node. It handles
// frames without interpreting them as chat events.
import { DISCONNECTED, encode, type Requests, type ServerFrame } from './frames.ts'
import { heartbeatMsMax, isOffline } from './network.ts'
import type { Connect, Transport } from './transport.ts'

/** A node is considered dead after this much silence while a request is pending. Slow networks get more time. */
export const SILENCE_MS = 3000
const SILENCE_MS_MAX = 10_000
const BACKOFF_MS_MIN = 200
const BACKOFF_MS_MAX = 8000
/** The delay of the first ping after a reconnect. Each pong doubles the delay of the next one. */
const HEARTBEAT_MS_MIN = 3000
/** A connection that lasted this long resets the backoff. */
const STABLE_AFTER_MS = 5000

/** Nodes may close a connection after this much silence. They wait longer for phones. */
const NODE_IDLE_TIMEOUT_MS = 45_000

/** Requests that are sent again after `rate_limited`. The outbox retries messages itself, to keep their order. */
const RETRIED_VERBS = new Set<keyof Requests>(['history', 'cursor', 'about'])

export interface ConnectionEvents {
  /** Returns the credentials and resume positions for the next connection. */
  hello(): Requests['hello']
  heads(): { session: string; seq: number }[]
  onWelcome(welcome: NonNullable<ServerFrame['welcome']>): void
  onPush(frame: ServerFrame): void
  /** Undefined if the frame needs no decryption. Later frames wait for the result. It must not reject. */
  decrypt?(frame: ServerFrame): Promise<ServerFrame> | undefined
  /** The token is invalid or revoked. The connection is closed and does not reconnect automatically. */
  onUnauthorized(): void
  onStatus(status: 'connecting' | 'online' | 'offline'): void
}

interface PendingRequest {
  at: number
  onResponse: ((frame: ServerFrame) => void) | undefined
}

export class Connection {
  /** The URL of the current node, or of the next one to try. */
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
  /** Consecutive failed attempts. They extend the timeout, because a slow network needs more time to connect. */
  #failedAttempts = 0
  #backoff = BACKOFF_MS_MIN
  #nextId = 1
  #pending = new Map<number, PendingRequest>()
  /** Rate-limited requests, by the timer that sends them again. */
  #delayed = new Map<ReturnType<typeof setTimeout>, PendingRequest['onResponse']>()
  /** The last `about` with page data, and the last with form answers. */
  #lastAbout = new Map<boolean, unknown>()
  /** Resolves when all frames received so far have been handled. Null if none is waiting. */
  #backlog: Promise<void> | null = null
  #receivedAt = 0
  #roundTrip = 0
  #pingInterval = 15_000
  #heartbeat = Number.POSITIVE_INFINITY
  #isAwaitingPong = false
  #shouldRestart = false
  #retryTimer: ReturnType<typeof setTimeout> | undefined
  #pingTimer: ReturnType<typeof setTimeout> | undefined
  #timeoutTimer: ReturnType<typeof setTimeout> | undefined
  #offlineTimer: ReturnType<typeof setTimeout> | undefined

  constructor(nodes: readonly string[], connect: Connect, events: ConnectionEvents) {
    this.#nodes = nodes
    this.#connect = connect
    this.#events = events
  }

  get isReady(): boolean {
    return this.#isReady
  }

  /** Connects, unless already connected or connecting. */
  open(): void {
    if (this.#transport || this.#retryTimer) return
    this.#reportOffline()
    this.#dial()
  }

  /** Closes the connection until the next `open`. */
  close(): void {
    this.#drop()
    clearTimeout(this.#retryTimer)
    clearTimeout(this.#offlineTimer)
    this.#retryTimer = this.#offlineTimer = undefined
  }

  /** Reconnects to the same node immediately, for example because the sender has changed. */
  restart(): void {
    if (!this.#transport) return
    this.#drop()
    this.open()
  }

  /** Reconnects once no request is pending. Used to move a working connection to a better transport. */
  restartWhenIdle(): void {
    if (this.#pending.size) this.#shouldRestart = true
    else this.restart()
  }

  /**
   * Call it when the network is back or the page is visible again. It does not wait for timers, which browsers throttle
   * or suspend. `slept_ms` is how long the device was asleep.
   */
  wake(slept_ms = 0): void {
    if (slept_ms > NODE_IDLE_TIMEOUT_MS) this.restart()
    if (this.#isReady) this.#sendPing()
    else if (this.#retryTimer) {
      clearTimeout(this.#retryTimer)
      this.#retryTimer = undefined
      this.#backoff = BACKOFF_MS_MIN
      this.#dial()
    }
  }

  /** Returns false if there is no connection. Nothing is sent then, and `onResponse` is not called. */
  request<V extends keyof Requests>(verb: V, body: Requests[V], onResponse?: (frame: ServerFrame) => void): boolean {
    if (!this.#isReady) return false
    if (verb === 'about') this.#lastAbout.set('form' in body, body)
    this.#write(verb, body, frame => {
      const wait =
        RETRIED_VERBS.has(verb) && frame.error?.code === 'rate_limited' ? frame.error.retry_after_ms : undefined
      if (wait === undefined) return onResponse?.(frame)
      const timer = setTimeout(() => {
        this.#delayed.delete(timer)
        // An older `about` must not overwrite a newer one.
        if (verb === 'about' && body !== this.#lastAbout.get('form' in body)) onResponse?.(frame)
        else this.request(verb, body, onResponse)
      }, wait)
      this.#delayed.set(timer, onResponse)
    })
    return true
  }

  #write<V extends keyof Requests>(verb: V, body: Requests[V], onResponse?: (frame: ServerFrame) => void) {
    const id = this.#nextId++
    this.#pending.set(id, { at: Date.now(), onResponse })
    this.#transport?.send(encode(id, verb, body))
    this.#timeoutTimer ??= setTimeout(() => this.#checkTimeout(), this.#timeoutMs())
  }

  /** Reports `connecting` first and `offline` only after a delay, so that short outages are not shown. */
  #reportOffline() {
    if (this.#offlineTimer) return
    this.#events.onStatus('connecting')
    this.#offlineTimer = setTimeout(() => this.#events.onStatus('offline'), isOffline() ? 0 : SILENCE_MS)
  }

  #dial() {
    const startedAt = Date.now()
    let openedAt = startedAt
    this.#receivedAt = startedAt
    const transport = this.#connect(this.base, {
      onOpen: () => {
        // Each fallback transport that opens gets a full timeout.
        openedAt = this.#receivedAt = Date.now()
        if (this.#pending.size) return
        this.#write('hello', this.#events.hello(), frame => {
          this.#roundTrip = Date.now() - openedAt
          this.#handleWelcome(frame)
        })
      },
      onFrame: text => this.#receive(text),
      onClose: () => this.#handleDisconnect(),
    })
    this.#transport = transport
    // An unreachable node may produce no event at all.
    this.#timeoutTimer = setTimeout(() => this.#checkTimeout(startedAt), this.#timeoutMs())
  }

  #timeoutMs() {
    const estimate = this.#isReady ? 4 * this.#roundTrip : SILENCE_MS * (1 + this.#failedAttempts / this.#nodes.length)
    return Math.min(Math.max(SILENCE_MS, estimate), SILENCE_MS_MAX)
  }

  /** `since` is when the connection attempt started. It applies if no request has been sent yet. */
  #checkTimeout(since?: number) {
    this.#timeoutTimer = undefined
    const [oldest] = this.#pending.values()
    const waitingSince = oldest?.at ?? (this.#isReady ? undefined : since)
    if (waitingSince === undefined) return
    const remaining = Math.max(waitingSince, this.#receivedAt) + this.#timeoutMs() - Date.now()
    if (remaining <= 0) this.#handleDisconnect()
    else this.#timeoutTimer = setTimeout(() => this.#checkTimeout(since), remaining)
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
    const request = this.#pending.get(frame.id ?? -1)
    if (frame.id !== undefined) this.#pending.delete(frame.id)
    if (frame.error?.code === 'unauthorized') {
      this.close()
      this.#events.onUnauthorized()
    } else if (frame.drain) {
      this.#handleDisconnect(frame.drain.retry_ms * (1 + Math.random()))
    } else if (request) {
      request.onResponse?.(frame)
    } else {
      this.#events.onPush(frame)
    }
    if (this.#shouldRestart && this.#isReady) this.restartWhenIdle()
  }

  #handleWelcome({ welcome, error }: ServerFrame) {
    if (!welcome) return this.#handleDisconnect(error?.retry_after_ms)
    this.#isReady = true
    this.#welcomedAt = this.#receivedAt
    this.#failedAttempts = 0
    clearTimeout(this.#offlineTimer)
    this.#offlineTimer = undefined
    this.#isAwaitingPong = false
    this.#pingInterval = welcome.ping_s * 1000
    this.#schedulePing()
    this.#events.onStatus('online')
    this.#events.onWelcome(welcome)
  }

  #schedulePing() {
    const wait = Math.min(Math.max(this.#heartbeat, this.#timeoutMs()), heartbeatMsMax(this.#pingInterval))
    clearTimeout(this.#pingTimer)
    this.#pingTimer = setTimeout(() => {
      // A push does not prove that the node receives our frames. Only a pong does.
      if (this.#isAwaitingPong) this.#handleDisconnect()
      else this.#sendPing()
    }, wait)
  }

  #sendPing() {
    if (!this.#isAwaitingPong) {
      this.#isAwaitingPong = true
      const sentAt = Date.now()
      this.#write('ping', { heads: this.#events.heads() }, frame => {
        if (frame.error) return
        this.#isAwaitingPong = false
        this.#heartbeat *= 2
        // Schedule from the pong, not from the previous timer. In hidden tabs, browsers throttle chained timers to one
        // per minute, and nodes close connections after 45 s of silence.
        this.#schedulePing()
        this.#roundTrip = (this.#roundTrip + Date.now() - sentAt) / 2
        this.#events.onPush(frame)
      })
    }
    this.#schedulePing()
  }

  /** Closes the transport and fails all pending requests. */
  #drop() {
    const pending = this.#pending
    const delayed = this.#delayed
    this.#transport?.close()
    this.#transport = this.#backlog = null
    this.#isReady = this.#shouldRestart = false
    this.#pending = new Map()
    this.#delayed = new Map()
    clearTimeout(this.#pingTimer)
    clearTimeout(this.#timeoutTimer)
    this.#timeoutTimer = undefined
    for (const request of pending.values()) request.onResponse?.({ error: DISCONNECTED })
    for (const [timer, onResponse] of delayed) {
      clearTimeout(timer)
      onResponse?.({ error: DISCONNECTED })
    }
  }

  #handleDisconnect(wait?: number) {
    if (!this.#transport) return
    const now = Date.now()
    const wasStable = this.#isReady && now - this.#welcomedAt > STABLE_AFTER_MS
    if (this.#isReady) this.#heartbeat = HEARTBEAT_MS_MIN
    else this.#failedAttempts++
    this.#drop()
    this.#node++
    if (wasStable) this.#backoff = BACKOFF_MS_MIN
    this.#reportOffline()
    this.#retryTimer = setTimeout(
      () => {
        this.#retryTimer = undefined
        this.#dial()
      },
      wait ?? this.#backoff * (0.5 + Math.random() / 2),
    )
    this.#backoff = Math.min(this.#backoff * 2, BACKOFF_MS_MAX)
  }
}
