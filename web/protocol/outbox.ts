// Holds everything that the visitor has sent and no node has acked yet. It survives page loads.
//
// Invariant: an entry stays here until it is acked or rejected. Nodes deduplicate by (session, device, n), so:
// - A device numbers its sends 1, 2, 3, ..., and a number always keeps the same `cid` and text.
// - Each page generates a new device ID and never assigns numbers for another device. A closed tab's entries are sent
//   under that tab's device ID, so it is harmless if two tabs send them, or if the store lost the last ones.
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

/** The identity that messages are sent under. */
export interface Account {
  visitor: string
  session: string
  token: string
  /** The site's user ID, if the identity was verified. */
  user?: string
}

export interface OutboxEntry {
  device: string
  n: number
  cid: string
  body: SendBody
  at: number
  /** The sender. Null until the visitor has been created. */
  who: Account | null
  /** The files of `body.attachments`, for display until the ack. */
  files?: readonly WireFile[]
  /** The entry was written in an encrypted conversation, so a later page must not send it as plain text. */
  mustEncrypt?: boolean
  /** Sent in place of `body`. It is stored, because every retry must have the same bytes. */
  sealed?: SendBody & { session: string }
  /** The reason why the entry failed permanently. */
  failure?: 'refused' | 'forbidden' | 'too_long'
}

/** The send queue of one device. */
interface Lane {
  device: string
  who: Account | null
  n: number
  unsent: OutboxEntry[]
}

type Ack = NonNullable<ServerFrame['ack']>

export interface OutboxEvents {
  /** Sends the request. Returns false if there is no connection. */
  request(body: Requests['send'], onResponse: (frame: ServerFrame) => void): boolean
  onAck(entry: OutboxEntry, ack: Ack): void
  onChange(): void
  /** `sender` has changed, so the connection must authenticate again. */
  onSenderChange(): void
}

/** How many unacked sends a node accepts from one device. */
const UNACKED_MAX = 64
const RETRYABLE_CODES = new Set(['cid_gap', 'overloaded', 'unavailable', 'rate_limited', 'internal', DISCONNECTED.code])
const BACKOFF_MS_MAX = 5000

export const randomId = (bytes: number) =>
  Array.from(crypto.getRandomValues(new Uint8Array(bytes)), byte => byte.toString(16).padStart(2, '0')).join('')

export class Outbox {
  /** Permanently rejected entries, until the visitor dismisses them. */
  failed: OutboxEntry[] = []
  #store: Store
  #site: string
  #events: OutboxEvents
  /** Adopted lanes come first, because they are older. The last lane belongs to this page. */
  #lanes: Lane[]
  /** The entries in flight on this connection, with their attempt numbers. */
  #inFlight = new Map<OutboxEntry, number>()
  #tried = new WeakSet<OutboxEntry>()
  #attempts = 0
  #failures = 0
  #retryTimer: ReturnType<typeof setTimeout> | undefined

  constructor(store: Store, site: string, events: OutboxEvents) {
    this.#store = store
    this.#site = site
    this.#events = events
    this.#lanes = [newLane(null)]
  }

  /** The device and account that the connection must authenticate with. */
  get sender(): { device: string; who: Account | null } {
    return this.#activeLane
  }

  get unsent(): readonly OutboxEntry[] {
    return this.#lanes.flatMap(lane => lane.unsent)
  }

  get #activeLane(): Lane {
    return this.#lanes[0] as Lane
  }

  get #ownLane(): Lane {
    return this.#lanes.at(-1) as Lane
  }

  /** Takes over the unsent entries of closed pages. */
  async adopt(): Promise<void> {
    const activeLane = this.#activeLane
    const found = await this.#store.list<OutboxEntry>(['unsent', this.#site]).catch(() => [])
    const devices = new Set(found.map(entry => entry.device))
    for (const { device } of this.#lanes) devices.delete(device)
    for (const device of devices) {
      if (!(await holdLock(device))) continue
      // Read again, because the owning page may have made changes before it released the lock.
      const stored = await this.#store.list<OutboxEntry>(['unsent', this.#site, device]).catch(() => [])
      const lane: Lane = { device, who: stored[0]?.who ?? null, n: stored.at(-1)?.n ?? 0, unsent: [] }
      for (const entry of stored) (entry.failure ? this.failed : lane.unsent).push(entry)
      if (lane.unsent.length) this.#lanes.splice(-1, 0, lane)
    }
    const age = ({ unsent }: Lane) => unsent[0]?.at ?? 0
    this.#lanes = [...this.#lanes.slice(0, -1).sort((a, b) => age(a) - age(b)), this.#ownLane]
    if (devices.size) this.#events.onChange()
    if (this.#activeLane !== activeLane) this.#events.onSenderChange()
  }

  /** Sets or changes the visitor. Entries that already have a sender keep it. */
  async identify(who: Account): Promise<void> {
    for (const lane of this.#lanes) if (!lane.who) this.#claim(lane, who)
    this.sendAs(who)
    await this.#save(this.unsent)
  }

  /** Sets the sender of later entries. With null, they wait for the next `identify`. */
  sendAs(who: Account | null): void {
    if (this.#ownLane.who?.session === who?.session) return
    if (!this.#ownLane.unsent.length) this.#lanes.pop()
    this.#lanes.push(newLane(who))
  }

  /** Marks this page's entries as failed ones of `owner`. No entry may be in flight. */
  failOwn(owner: Account): void {
    const { who, unsent } = this.#ownLane
    if (!unsent.length) return
    this.#claim(this.#ownLane, owner)
    for (const entry of unsent) this.#markFailed(entry, 'refused')
    this.sendAs(who)
    this.#events.onSenderChange()
  }

  #claim(lane: Lane, who: Account | null) {
    lane.who = who
    for (const entry of lane.unsent) entry.who = who
  }

  add(body: SendBody, files?: readonly WireFile[]): OutboxEntry {
    const lane = this.#ownLane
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
   * Called when the sender's token is no longer valid. Entries that a node may have accepted are marked failed, not
   * resent as another visitor. Entries that were never sent wait for the next visitor.
   */
  dropSender(): void {
    const lane = this.#activeLane
    const isNeverSent = (entry: OutboxEntry) => lane === this.#ownLane && !this.#tried.has(entry)
    for (const entry of lane.unsent.filter(each => !isNeverSent(each))) this.#markFailed(entry, 'refused')
    if (lane === this.#ownLane) this.#claim(lane, null)
    void this.#save(lane.unsent)
  }

  /**
   * Lets all entries wait for the next `identify`, which must be for the same session. They keep their numbers, so a
   * node still recognizes those that it has accepted.
   */
  releaseSenders(): void {
    for (const lane of this.#lanes) this.#claim(lane, null)
  }

  /** Deletes all entries, whether or not they were sent. */
  clear(): void {
    for (const entry of [...this.unsent, ...this.failed]) void this.#deleteStored(entry)
    this.failed = []
    this.#lanes = [newLane(null)]
    this.#events.onChange()
  }

  /** Resends all entries, because a new connection has none in flight. */
  restart(): void {
    clearTimeout(this.#retryTimer)
    this.#retryTimer = undefined
    this.#failures = 0
    this.#inFlight.clear()
    this.flush()
  }

  /** Sends the entries that fit in the window. */
  flush(): void {
    if (this.#retryTimer) return
    const { who, unsent } = this.#activeLane
    if (!who) return
    // After an error, send only one entry as a probe. Its ack reopens the window.
    for (const entry of unsent.slice(0, this.#failures ? 1 : UNACKED_MAX)) {
      if (this.#inFlight.has(entry)) continue
      const attempt = ++this.#attempts
      const { cid, n, body } = entry
      const isSent = this.#events.request({ session: who.session, cid, n, ...body }, frame => {
        if (this.#inFlight.get(entry) === attempt) this.#handleResponse(entry, frame)
      })
      if (!isSent) return
      this.#inFlight.set(entry, attempt)
      this.#tried.add(entry)
    }
  }

  /** Treats an event with this `cid` as the ack, which may have been lost. */
  settle(cid: string): void {
    const entry = this.unsent.find(each => each.cid === cid)
    if (entry) this.#dequeue(entry)
  }

  #handleResponse(entry: OutboxEntry, { ack, error }: ServerFrame) {
    if (ack) {
      this.#failures = 0
      this.#events.onAck(entry, ack)
      this.#dequeue(entry)
    } else if (error && RETRYABLE_CODES.has(error.code)) {
      this.#retryLater(entry, error)
    } else {
      this.#markFailed(
        entry,
        error?.code === 'too_large' ? 'too_long' : error?.code === 'forbidden' ? 'forbidden' : 'refused',
      )
    }
  }

  #markFailed(entry: OutboxEntry, failure: NonNullable<OutboxEntry['failure']>) {
    // Only messages and notes are kept as failed. Other acts have no text to recover, so they are rolled back.
    if ((entry.body.text ?? entry.body.note) !== undefined) {
      entry.failure = failure
      this.failed = [...this.failed, entry]
      void this.#save([entry])
    }
    this.#dequeue(entry)
  }

  /** Removes an entry from its lane, and switches to the next lane if that was the last entry. */
  #dequeue(entry: OutboxEntry) {
    const lane = this.#lanes.find(each => each.unsent.includes(entry))
    if (!lane) return
    lane.unsent = lane.unsent.filter(each => each !== entry)
    this.#inFlight.delete(entry)
    if (!entry.failure) void this.#deleteStored(entry)
    this.#events.onChange()
    if (lane.unsent.length || lane === this.#ownLane) return this.flush()
    const wasActive = lane === this.#activeLane
    this.#lanes = this.#lanes.filter(each => each !== lane)
    if (wasActive) this.#events.onSenderChange()
  }

  #retryLater(entry: OutboxEntry, error: WireError) {
    if (error.code === DISCONNECTED.code) return this.#inFlight.delete(entry)
    const { unsent } = this.#activeLane
    // The node rejects all later entries as gaps, so resend them in order.
    for (const later of unsent.slice(error.expected_n ? 0 : unsent.indexOf(entry))) this.#inFlight.delete(later)
    if (error.expected_n && error.expected_n < (unsent[0]?.n ?? 0)) return this.#renumber()
    this.#failures++
    clearTimeout(this.#retryTimer)
    const wait = error.retry_after_ms ?? Math.min(20 * 2 ** this.#failures, BACKOFF_MS_MAX)
    this.#retryTimer = setTimeout(() => {
      this.#retryTimer = undefined
      this.flush()
    }, wait)
  }

  /**
   * Resends the lane under a new device ID. The node expects a number that will never come, because it rejected that
   * send before recording its number. It has accepted no later entry from this device and never will, so this is safe.
   */
  #renumber() {
    const lane = this.#activeLane
    const old = lane.unsent
    Object.assign(lane, { device: newLane(null).device, n: old.length })
    lane.unsent = old.map((entry, i) => ({ ...entry, device: lane.device, n: i + 1 }))
    void holdLock(lane.device)
    void this.#write([...old.map(entry => [keyOf(this.#site, entry), undefined] as const), ...this.#rows(lane.unsent)])
    this.#events.onChange()
    this.#events.onSenderChange()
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

  /** Storage errors are ignored, because this page also has all entries in memory. */
  #write(entries: readonly (readonly [Key, unknown])[]) {
    return this.#store.write(entries).catch(() => {})
  }
}

const newLane = (who: Account | null): Lane => ({ device: `d-${randomId(8)}`, who, n: 0, unsent: [] })
export const keyOf = (site: string, { device, n }: OutboxEntry): Key => ['unsent', site, device, n]
