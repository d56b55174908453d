// Chooses the transport: WebSocket, then Server-Sent Events, then long-polling. A transport counts as working only when
// it has delivered a frame, because some proxies let a WebSocket open and drop its frames, and others buffer streams.
import { type Connect, connectWebSocket, type Transport, type TransportEvents } from './transport.ts'

export type TransportName = 'websocket' | 'sse' | 'polling'
/** In order of preference. */
export type Transports = readonly (readonly [TransportName, Connect])[]

/** After this long without a frame, the next transport is tried in parallel. The first to respond is used. */
const NEXT_TRANSPORT_AFTER_MS = 1200
/**
 * How many times the last working transport is tried alone. Failures usually mean a dead node, not a blocked transport.
 */
const EXCLUSIVE_TRIES = 2
const FAILED_AFTER_MS = 3000
/** The delay before better transports are probed in the background. It doubles after each probe. */
const PROBE_AFTER_MS = 15_000
const PROBE_AFTER_MS_MAX = 15 * 60_000
const PROBE_TIMEOUT_MS = 5000
const KEY = 'everdesk.transport'

/** The HTTP transports are loaded on demand. */
const lazyTransport =
  (name: 'connectEventStream' | 'connectPolling'): Connect =>
  (base, events) => {
    let transport: Transport | undefined
    let isClosed = false
    import('./http/transports.ts').then(
      transports => {
        if (!isClosed) transport = transports[name](base, events)
      },
      () => !isClosed && events.onClose(),
    )
    return {
      send: frame => transport?.send(frame),
      close() {
        isClosed = true
        transport?.close()
      },
    }
  }

const TRANSPORTS: Transports = [
  ['websocket', connectWebSocket],
  ['sse', lazyTransport('connectEventStream')],
  ['polling', lazyTransport('connectPolling')],
]

export interface FallbackEvents {
  /** Whether browser storage may be used. False until the visitor has acted. */
  mayStore(): boolean
  /** A better transport works again. The caller should reconnect when it is idle. */
  onBetterTransport(): void
}

export class Fallback {
  /** The transport that worked last. */
  lastWorking: TransportName | undefined
  #transports: Transports
  #events: FallbackEvents
  #failures = 0
  #probeAfter = PROBE_AFTER_MS
  #probe: ReturnType<typeof setTimeout> | undefined

  constructor(events: FallbackEvents, transports = TRANSPORTS) {
    this.#events = events
    this.#transports = transports
    try {
      const stored = sessionStorage.getItem(KEY)
      this.lastWorking = transports.find(([name]) => name === stored)?.[0]
    } catch {
      // Storage may be blocked. Each page then detects the transport again.
    }
  }

  connect: Connect = (base, events) => {
    const isLastWorking = ([name]: Transports[number]) => name === this.lastWorking
    const lastWorking = this.#transports.filter(isLastWorking)
    const others = this.#transports.filter(each => !isLastWorking(each))
    const isExclusive = lastWorking.length > 0 && this.#failures < EXCLUSIVE_TRIES
    return new Attempt(base, isExclusive ? lastWorking : [...lastWorking, ...others], events, {
      onSuccess: name => this.#markWorking(name, base),
      onFailed: () => this.#failures++,
      onEnd: () => this.#stopProbe(),
    })
  }

  /** Remembers the transport for the next page of this tab, if storage is allowed. */
  store(): void {
    try {
      if (this.lastWorking && this.#events.mayStore()) sessionStorage.setItem(KEY, this.lastWorking)
    } catch {
      // Storage may be blocked.
    }
  }

  clearStored(): void {
    try {
      sessionStorage.removeItem(KEY)
    } catch {
      // Storage may be blocked.
    }
  }

  #markWorking(name: TransportName, base: string) {
    if (name !== this.lastWorking) this.#probeAfter = PROBE_AFTER_MS
    this.lastWorking = name
    this.#failures = 0
    this.store()
    this.#scheduleProbe(base)
  }

  /** After a network change, a better transport may work. The current one stays in use while it is probed. */
  #scheduleProbe(base: string) {
    const better = this.#transports.slice(
      0,
      this.#transports.findIndex(([name]) => name === this.lastWorking),
    )
    this.#stopProbe()
    if (!better.length) return
    const probe = setTimeout(async () => {
      for (const [name, connect] of better) {
        const works = await probeTransport(connect, base)
        if (this.#probe !== probe) return
        if (!works) continue
        this.lastWorking = name
        return this.#events.onBetterTransport()
      }
      this.#scheduleProbe(base)
    }, this.#probeAfter)
    this.#probe = probe
    this.#probeAfter = Math.min(2 * this.#probeAfter, PROBE_AFTER_MS_MAX)
  }

  #stopProbe() {
    clearTimeout(this.#probe)
    this.#probe = undefined
  }
}

/** Tests whether frames pass in both directions. A node responds with an error to any frame before `hello`. */
function probeTransport(connect: Connect, base: string): Promise<boolean> {
  return new Promise(resolve => {
    const end = (works: boolean) => {
      clearTimeout(timer)
      transport.close()
      resolve(works)
    }
    const timer = setTimeout(() => end(false), PROBE_TIMEOUT_MS)
    const transport = connect(base, {
      onOpen: () => transport.send('{"id":1,"ping":{}}'),
      onFrame: () => end(true),
      onClose: () => end(false),
    })
  })
}

interface AttemptEvents {
  onSuccess(name: TransportName): void
  /** No transport delivered a frame. */
  onFailed(): void
  onEnd(): void
}

/** A connection to one node, over whichever transport responds first. */
class Attempt implements Transport {
  #base: string
  #remaining: Transports
  #events: TransportEvents
  #attemptEvents: AttemptEvents
  #startedAt = Date.now()
  /** The transports that have not failed yet, and whether each is open. */
  #candidates = new Map<Transport, boolean>()
  #chosen: Transport | undefined
  /** Frames sent before a transport was chosen. They are replayed on each transport that opens. */
  #sentFrames: string[] = []
  #nextTimer: ReturnType<typeof setTimeout> | undefined

  constructor(base: string, transports: Transports, events: TransportEvents, attemptEvents: AttemptEvents) {
    this.#base = base
    this.#remaining = transports
    this.#events = events
    this.#attemptEvents = attemptEvents
    this.#tryNext()
  }

  send(frame: string): void {
    if (!this.#chosen) this.#sentFrames.push(frame)
    for (const [transport, isOpen] of this.#candidates) if (isOpen) transport.send(frame)
  }

  close(): void {
    if (!this.#chosen && Date.now() - this.#startedAt >= FAILED_AFTER_MS) this.#attemptEvents.onFailed()
    this.#end()
  }

  #end() {
    clearTimeout(this.#nextTimer)
    for (const transport of this.#candidates.keys()) transport.close()
    this.#candidates.clear()
    this.#attemptEvents.onEnd()
  }

  #tryNext() {
    clearTimeout(this.#nextTimer)
    const [next, ...remaining] = this.#remaining
    if (!next) return
    this.#remaining = remaining
    const [name, connect] = next
    const transport = connect(this.#base, {
      onOpen: () => {
        this.#candidates.set(transport, true)
        for (const frame of this.#sentFrames) transport.send(frame)
        if (!this.#chosen) this.#events.onOpen()
      },
      onFrame: frame => {
        if (!this.#chosen) this.#choose(name, transport)
        this.#events.onFrame(frame)
      },
      onClose: () => this.#handleClose(transport),
    })
    this.#candidates.set(transport, false)
    this.#nextTimer = setTimeout(() => this.#tryNext(), NEXT_TRANSPORT_AFTER_MS)
  }

  #choose(name: TransportName, chosen: Transport) {
    clearTimeout(this.#nextTimer)
    for (const transport of this.#candidates.keys()) if (transport !== chosen) transport.close()
    this.#candidates = new Map([[chosen, true]])
    this.#chosen = chosen
    this.#sentFrames = []
    this.#attemptEvents.onSuccess(name)
  }

  #handleClose(transport: Transport) {
    this.#candidates.delete(transport)
    if (!this.#chosen && this.#remaining.length) return this.#tryNext()
    if (this.#candidates.size) return
    if (!this.#chosen) this.#attemptEvents.onFailed()
    this.#end()
    this.#events.onClose()
  }
}
