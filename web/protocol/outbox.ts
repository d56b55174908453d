// Everything that the visitor sent and no node has acked yet. It outlives the page.
//
// Invariant: a text is here until its ack, or its refusal, has been seen. A node knows a send by (session, device, n), so
// - a device numbers its sends 1, 2, 3, ..., and each number has one `cid` and one text for ever;
// - a page draws a new device each time, and never gives out numbers of another one. What a closed tab left is sent under
//   that tab's own device, so it does no harm when two tabs do it, or when the device forgot the last of it.
import {
  DISCONNECTED,
  type Requests,
  type SendBody,
  type ServerFrame,
  type WireError,
  type WireFile,
} from './frames.ts'
import { holdLock } from './locks.ts'
import type { Key, Store } from './store.ts'

/** As whom something is sent. */
export interface Account {
  visitor: string
  session: string
  token: string
  /** How the site names them, if that was proved. */
  user?: string
}

export interface OutboxEntry {
  device: string
  n: number
  cid: string
  body: SendBody
  at: number
  /** Null: the visitor has not been made yet. */
  who: Account | null
  /** The files behind `body.attachments`, to be shown meanwhile. */
  files?: readonly WireFile[]
  /** It was written in an encrypted conversation, so no later page may send it as text. */
  mustEncrypt?: boolean
  /** Sent in place of `body`. It is stored, because every retry must have the same bytes. */
  sealed?: SendBody & { session: string }
  /** Why it will never be sent. */
  failure?: 'refused' | 'forbidden' | 'too_long'
}

/** The sends of one device, in their order. */
interface Lane {
  device: string
  who: Account | null
  n: number
  unsent: OutboxEntry[]
}

type Ack = NonNullable<ServerFrame['ack']>

export interface OutboxEvents {
  /** Asks the node; false when there is no connection. */
  request(body: Requests['send'], onAnswer: (frame: ServerFrame) => void): boolean
  onAck(entry: OutboxEntry, ack: Ack): void
  onChange(): void
  /** Somebody else is to speak on the connection: see `sender`. */
  onSpeaker(): void
}

/** Unacked sends that a node takes from one device. */
const UNACKED_MAX = 64
const RETRY = new Set(['cid_gap', 'overloaded', 'unavailable', 'rate_limited', 'internal', DISCONNECTED.code])
const PAUSE_MS_MAX = 5000

export const randomId = (bytes: number) =>
  Array.from(crypto.getRandomValues(new Uint8Array(bytes)), byte => byte.toString(16).padStart(2, '0')).join('')

export class Outbox {
  /** Refused for good, until the visitor has them off the screen. */
  failed: OutboxEntry[] = []
  #store: Store
  #site: string
  #events: OutboxEvents
  /** What others left comes first: it is older. The last one is this page's own. */
  #lanes: Lane[]
  /** The attempt at which an entry is on its way, on this connection. */
  #sent = new Map<OutboxEntry, number>()
  #tried = new WeakSet<OutboxEntry>()
  #attempts = 0
  #strikes = 0
  #pause: ReturnType<typeof setTimeout> | undefined

  constructor(store: Store, site: string, events: OutboxEvents) {
    this.#store = store
    this.#site = site
    this.#events = events
    this.#lanes = [newLane(null)]
  }

  /** Under which device, and as whom, the connection is to speak. */
  get sender(): { device: string; who: Account | null } {
    return this.#lane
  }

  get unsent(): readonly OutboxEntry[] {
    return this.#lanes.flatMap(lane => lane.unsent)
  }

  get #lane(): Lane {
    return this.#lanes[0] as Lane
  }

  get #own(): Lane {
    return this.#lanes.at(-1) as Lane
  }

  /** Takes over what pages left that are gone. */
  async adopt(): Promise<void> {
    const speaker = this.#lane
    const found = await this.#store.list<OutboxEntry>(['unsent', this.#site]).catch(() => [])
    const devices = new Set(found.map(entry => entry.device))
    for (const { device } of this.#lanes) devices.delete(device)
    for (const device of devices) {
      if (!(await holdLock(device))) continue
      // Read again: its page may have gone on until the lock was free.
      const left = await this.#store.list<OutboxEntry>(['unsent', this.#site, device]).catch(() => [])
      const lane: Lane = { device, who: left[0]?.who ?? null, n: left.at(-1)?.n ?? 0, unsent: [] }
      for (const entry of left) (entry.failure ? this.failed : lane.unsent).push(entry)
      if (lane.unsent.length) this.#lanes.splice(-1, 0, lane)
    }
    const age = ({ unsent }: Lane) => unsent[0]?.at ?? 0
    this.#lanes = [...this.#lanes.slice(0, -1).sort((a, b) => age(a) - age(b)), this.#own]
    if (devices.size) this.#events.onChange()
    if (this.#lane !== speaker) this.#events.onSpeaker()
  }

  /** The visitor is known now, or is another one: what was sent before stays theirs who sent it. */
  async identify(who: Account): Promise<void> {
    for (const lane of this.#lanes) if (!lane.who) this.#claim(lane, who)
    if (this.#own.who?.session !== who.session) {
      if (this.#own.unsent.length) this.#lanes.push(newLane(who))
      else this.#lanes.splice(-1, 1, newLane(who))
    }
    await this.#save(this.unsent)
  }

  #claim(lane: Lane, who: Account | null) {
    lane.who = who
    for (const entry of lane.unsent) entry.who = who
  }

  add(body: SendBody, files?: readonly WireFile[]): OutboxEntry {
    const lane = this.#own
    if (lane.n === 0) void holdLock(lane.device)
    const entry: OutboxEntry = {
      device: lane.device,
      n: ++lane.n,
      cid: randomId(12),
      body,
      at: Date.now(),
      who: lane.who,
    }
    if (files?.length) entry.files = files
    lane.unsent.push(entry)
    void this.#save([entry])
    this.#events.onChange()
    this.flush()
    return entry
  }

  async update(entry: OutboxEntry, change: Pick<OutboxEntry, 'mustEncrypt' | 'sealed'>): Promise<void> {
    if (this.unsent.includes(entry)) await this.#save([Object.assign(entry, change)])
  }

  discard(cid: string): OutboxEntry | undefined {
    const entry = this.failed.find(each => each.cid === cid)
    this.failed = this.failed.filter(each => each !== entry)
    if (entry) void this.#deleteStored(entry)
    this.#events.onChange()
    return entry
  }

  /**
   * The speaker's token is good no longer. What may have been taken under it is not sent as somebody else; what never
   * was on its way waits for the next visitor.
   */
  dropSender(): void {
    const lane = this.#lane
    const isFresh = (entry: OutboxEntry) => lane === this.#own && !this.#tried.has(entry)
    for (const entry of lane.unsent.filter(each => !isFresh(each))) this.#markFailed(entry, 'refused')
    if (lane === this.#own) this.#claim(lane, null)
    void this.#save(lane.unsent)
  }

  /** Forgets everything, sent or not. */
  clear(): void {
    for (const entry of [...this.unsent, ...this.failed]) void this.#deleteStored(entry)
    this.failed = []
    this.#lanes = [newLane(null)]
    this.#events.onChange()
  }

  /** On a new connection nothing is on its way. */
  restart(): void {
    clearTimeout(this.#pause)
    this.#pause = undefined
    this.#strikes = 0
    this.#sent.clear()
    this.flush()
  }

  /** Sends what may be on its way. */
  flush(): void {
    if (this.#pause) return
    const { who, unsent } = this.#lane
    if (!who) return
    // After a refusal one send feels the way; its ack opens the window again.
    for (const entry of unsent.slice(0, this.#strikes ? 1 : UNACKED_MAX)) {
      if (this.#sent.has(entry)) continue
      const attempt = ++this.#attempts
      const { cid, n, body } = entry
      const isAsked = this.#events.request({ session: who.session, cid, n, ...body }, frame => {
        if (this.#sent.get(entry) === attempt) this.#handleResponse(entry, frame)
      })
      if (!isAsked) return
      this.#sent.set(entry, attempt)
      this.#tried.add(entry)
    }
  }

  /** The node has it: an event with this `cid` is as good as the ack that was lost. */
  settle(cid: string): void {
    const entry = this.unsent.find(each => each.cid === cid)
    if (entry) this.#dequeue(entry)
  }

  #handleResponse(entry: OutboxEntry, { ack, error }: ServerFrame) {
    if (ack) {
      this.#strikes = 0
      this.#events.onAck(entry, ack)
      this.#dequeue(entry)
    } else if (error && RETRY.has(error.code)) {
      this.#retryLater(entry, error)
    } else {
      this.#markFailed(
        entry,
        error?.code === 'too_large' ? 'too_long' : error?.code === 'forbidden' ? 'forbidden' : 'refused',
      )
    }
  }

  #markFailed(entry: OutboxEntry, failure: NonNullable<OutboxEntry['failure']>) {
    // What was done beside writing is shown as undone: nobody has a text to save.
    if ((entry.body.text ?? entry.body.note) !== undefined) {
      entry.failure = failure
      this.failed = [...this.failed, entry]
      void this.#save([entry])
    }
    this.#dequeue(entry)
  }

  /** Takes an entry out of its lane, and lets the next lane speak when that was the last one. */
  #dequeue(entry: OutboxEntry) {
    const lane = this.#lanes.find(each => each.unsent.includes(entry))
    if (!lane) return
    lane.unsent = lane.unsent.filter(each => each !== entry)
    this.#sent.delete(entry)
    if (!entry.failure) void this.#deleteStored(entry)
    this.#events.onChange()
    if (lane.unsent.length || lane === this.#own) return this.flush()
    const isSpeaker = lane === this.#lane
    this.#lanes = this.#lanes.filter(each => each !== lane)
    if (isSpeaker) this.#events.onSpeaker()
  }

  #retryLater(entry: OutboxEntry, error: WireError) {
    if (error.code === DISCONNECTED.code) return this.#sent.delete(entry)
    const { unsent } = this.#lane
    // Behind one that was put off all are gaps. They go again in their order.
    for (const later of unsent.slice(error.expected_n ? 0 : unsent.indexOf(entry))) this.#sent.delete(later)
    if (error.expected_n && error.expected_n < (unsent[0]?.n ?? 0)) return this.#renumber()
    this.#strikes++
    clearTimeout(this.#pause)
    const wait = error.retry_after_ms ?? Math.min(20 * 2 ** this.#strikes, PAUSE_MS_MAX)
    this.#pause = setTimeout(() => {
      this.#pause = undefined
      this.flush()
    }, wait)
  }

  /**
   * A node waits for a number that nobody will give: it refused that send without looking at its number. So nothing
   * behind it has been taken, or ever will be under this device, and it may all be sent under a new one.
   */
  #renumber() {
    const lane = this.#lane
    const old = lane.unsent
    Object.assign(lane, { device: newLane(null).device, n: old.length })
    lane.unsent = old.map((entry, i) => ({ ...entry, device: lane.device, n: i + 1 }))
    void holdLock(lane.device)
    void this.#write([...old.map(entry => [keyOf(this.#site, entry), undefined] as const), ...this.#rows(lane.unsent)])
    this.#events.onChange()
    this.#events.onSpeaker()
  }

  #rows(entries: readonly OutboxEntry[]) {
    return entries.map(entry => [keyOf(this.#site, entry), entry] as const)
  }

  #save(entries: readonly OutboxEntry[]) {
    return this.#write(this.#rows(entries))
  }

  #deleteStored(entry: OutboxEntry) {
    return this.#write([[keyOf(this.#site, entry), undefined]])
  }

  /** A full or broken disk takes nothing from this page: all of it is in memory, too. */
  #write(entries: readonly (readonly [Key, unknown])[]) {
    return this.#store.write(entries).catch(() => {})
  }
}

const newLane = (who: Account | null): Lane => ({ device: `d-${randomId(8)}`, who, n: 0, unsent: [] })
export const keyOf = (site: string, { device, n }: OutboxEntry): Key => ['unsent', site, device, n]
