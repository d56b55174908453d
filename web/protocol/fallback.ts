// Chooses the transport: WebSocket, else Server-Sent Events, else long-polling. A transport counts as working when a frame
// came back over it: some proxies let a WebSocket open and then swallow its frames, others hold a stream back.
import { type Connect, connectWebSocket, type Transport, type TransportEvents } from './transport.ts'

export type TransportName = 'websocket' | 'sse' | 'polling'
/** Best first. */
export type Transports = readonly (readonly [TransportName, Connect])[]

/** A transport that has brought nothing for so long gets company by the next one. The first that answers is taken. */
const NEXT_AFTER_MS = 1200
/** The transport that worked last is tried alone so often: mostly a node has died, and not the way to the others. */
const TRIES_ALONE = 2
const FAILED_AFTER_MS = 3000
/** When a better transport is tried again behind a working one: each time the pause is twice as long. */
const PROBE_AFTER_MS = 15_000
const PROBE_AFTER_MS_MAX = 15 * 60_000
const PROBE_WITHIN_MS = 5000
const KEY = 'everdesk.transport'

/** The code of the other two comes when it is needed. */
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
  /** Whether something may be stored in this browser: not before the visitor has done something. */
  mayStore(): boolean
  /** A better transport works by now: connect anew when it disturbs nobody. */
  onBetter(): void
}

export class Fallback {
  /** The transport that worked last. */
  known: TransportName | undefined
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
      this.known = transports.find(([name]) => name === stored)?.[0]
    } catch {
      // Browsers may forbid it; then each page finds out for itself.
    }
  }

  connect: Connect = (base, events) => {
    const isKnown = ([name]: Transports[number]) => name === this.known
    const known = this.#transports.filter(isKnown)
    const others = this.#transports.filter(each => !isKnown(each))
    const isAlone = known.length > 0 && this.#failures < TRIES_ALONE
    return new Attempt(base, isAlone ? known : [...known, ...others], events, {
      onWorks: name => this.#markWorking(name, base),
      onFailed: () => this.#failures++,
      onEnd: () => this.#stopProbe(),
    })
  }

  /** Remembers the transport for the next page of this tab, if anything may be stored. */
  store(): void {
    try {
      if (this.known && this.#events.mayStore()) sessionStorage.setItem(KEY, this.known)
    } catch {
      // As above.
    }
  }

  clearStored(): void {
    try {
      sessionStorage.removeItem(KEY)
    } catch {
      // As above.
    }
  }

  #markWorking(name: TransportName, base: string) {
    if (name !== this.known) this.#probeAfter = PROBE_AFTER_MS
    this.known = name
    this.#failures = 0
    this.store()
    this.#scheduleProbe(base)
  }

  /** Another network may let the better transports through. The working one goes on meanwhile. */
  #scheduleProbe(base: string) {
    const better = this.#transports.slice(
      0,
      this.#transports.findIndex(([name]) => name === this.known),
    )
    this.#stopProbe()
    if (!better.length) return
    const probe = setTimeout(async () => {
      for (const [name, connect] of better) {
        const works = await probeTransport(connect, base)
        if (this.#probe !== probe) return
        if (!works) continue
        this.known = name
        return this.#events.onBetter()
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

/** Whether frames come through both ways: a node answers a frame before the hello with an error. */
function probeTransport(connect: Connect, base: string): Promise<boolean> {
  return new Promise(resolve => {
    const end = (works: boolean) => {
      clearTimeout(timer)
      transport.close()
      resolve(works)
    }
    const timer = setTimeout(() => end(false), PROBE_WITHIN_MS)
    const transport = connect(base, {
      onOpen: () => transport.send('{"id":1,"ping":{}}'),
      onFrame: () => end(true),
      onClose: () => end(false),
    })
  })
}

interface AttemptEvents {
  onWorks(name: TransportName): void
  /** Nothing came back over any transport. */
  onFailed(): void
  onEnd(): void
}

/** One connection to one node, by the first of these transports that brings an answer. */
class Attempt implements Transport {
  #base: string
  #left: Transports
  #events: TransportEvents
  #tells: AttemptEvents
  #begun = Date.now()
  /** Those that have not failed yet, and whether they are open. */
  #tried = new Map<Transport, boolean>()
  #chosen: Transport | undefined
  /** What was said before an answer came: each transport says it. */
  #said: string[] = []
  #next: ReturnType<typeof setTimeout> | undefined

  constructor(base: string, transports: Transports, events: TransportEvents, tells: AttemptEvents) {
    this.#base = base
    this.#left = transports
    this.#events = events
    this.#tells = tells
    this.#tryNext()
  }

  send(frame: string): void {
    if (!this.#chosen) this.#said.push(frame)
    for (const [transport, isOpen] of this.#tried) if (isOpen) transport.send(frame)
  }

  close(): void {
    if (!this.#chosen && Date.now() - this.#begun >= FAILED_AFTER_MS) this.#tells.onFailed()
    this.#end()
  }

  #end() {
    clearTimeout(this.#next)
    for (const transport of this.#tried.keys()) transport.close()
    this.#tried.clear()
    this.#tells.onEnd()
  }

  #tryNext() {
    clearTimeout(this.#next)
    const [next, ...left] = this.#left
    if (!next) return
    this.#left = left
    const [name, connect] = next
    const transport = connect(this.#base, {
      onOpen: () => {
        this.#tried.set(transport, true)
        for (const frame of this.#said) transport.send(frame)
        if (!this.#chosen) this.#events.onOpen()
      },
      onFrame: frame => {
        if (!this.#chosen) this.#choose(name, transport)
        this.#events.onFrame(frame)
      },
      onClose: () => this.#handleClose(transport),
    })
    this.#tried.set(transport, false)
    this.#next = setTimeout(() => this.#tryNext(), NEXT_AFTER_MS)
  }

  #choose(name: TransportName, chosen: Transport) {
    clearTimeout(this.#next)
    for (const transport of this.#tried.keys()) if (transport !== chosen) transport.close()
    this.#tried = new Map([[chosen, true]])
    this.#chosen = chosen
    this.#said = []
    this.#tells.onWorks(name)
  }

  #handleClose(transport: Transport) {
    this.#tried.delete(transport)
    if (!this.#chosen && this.#left.length) return this.#tryNext()
    if (this.#tried.size) return
    if (!this.#chosen) this.#tells.onFailed()
    this.#end()
    this.#events.onClose()
  }
}
