// Loads the chats that sign-ins have linked to a user's session.
// Invariant: each connection asks for each chat again, so one that an agent has unlinked disappears.
import type { ServerFrame, SessionEvent } from './frames.ts'
import type { MergedHistory } from './merged-history.ts'
import { HISTORY_PAGE, type SendRequest } from './session.ts'

const RETRY_MS = 2000

export interface LinkedChatsEvents {
  request: SendRequest
  /** The chat from before this device's last sign-in. Only this copy has read cursors and decrypted texts. */
  stored(): MergedHistory | undefined
  deleteStored(): void
  onChange(): void
}

export class LinkedChats {
  #events: LinkedChatsEvents
  #loaded = new Map<string, readonly SessionEvent[]>()
  /** The chats that this connection has loaded completely or was refused, each with the last seq that it wanted. */
  #finished = new Map<string, number>()
  /** One request is pending at a time, because a socket has a limit. */
  #isLoading = false
  #isStopped = false

  constructor(events: LinkedChatsEvents) {
    this.#events = events
  }

  handleWelcome(): void {
    this.#finished.clear()
  }

  stop(): void {
    this.#isStopped = true
  }

  /** The known histories of the merges in `own`, and the stored one, in the order of their sign-ins. */
  histories(own: readonly SessionEvent[]): MergedHistory[] {
    const stored = this.#events.stored()
    const [first] = stored?.events ?? []
    return [...this.#links(own).keys()].flatMap(session => {
      const events = this.#loaded.get(session) ?? []
      if (!stored || first?.session !== session) return { events, theirRead: 0 }
      return events[0] && events[0].seq <= first.seq ? { ...stored, events } : stored
    })
  }

  /** Requests the next page, newest chat first. Without `canRead`, it only checks that the stored chat is linked. */
  load(own: readonly SessionEvent[], canRead: boolean): void {
    if (this.#isLoading) return
    const links = [...this.#links(canRead ? own : [])].reverse()
    const [session, upto = 0] = links.find(([each, last]) => this.#finished.get(each) !== last) ?? []
    if (!session) return
    const before = this.#loaded.get(session)?.[0]?.seq ?? upto + 1
    const page = { session, before, limit: HISTORY_PAGE }
    this.#isLoading = this.#events.request('history', page, frame => this.#handlePage(session, upto, frame))
  }

  /** The last seq of each linked chat. It is 0 for the stored one until its merge is in `own`. */
  #links(own: readonly SessionEvent[]): Map<string, number> {
    const links = new Map<string, number>()
    for (const { kind, earlier, upto } of own) if (kind === 'merged' && earlier && upto) links.set(earlier, upto)
    const stored = this.#storedSession
    if (stored && !links.has(stored)) links.set(stored, 0)
    return links
  }

  get #storedSession(): string | undefined {
    return this.#events.stored()?.events[0]?.session
  }

  #handlePage(session: string, upto: number, { history, error }: ServerFrame) {
    if (this.#isStopped) return
    const resume = () => {
      this.#isLoading = false
      if (!this.#isStopped) this.#events.onChange()
    }
    if (error?.retry_after_ms) return void setTimeout(resume, Math.max(error.retry_after_ms, RETRY_MS))
    const events = history?.events ?? []
    if (events.length) this.#loaded.set(session, [...events, ...(this.#loaded.get(session) ?? [])])
    if ((events[0]?.seq ?? 1) <= 1) this.#finished.set(session, upto)
    if (error?.code === 'forbidden') {
      this.#loaded.delete(session)
      if (session === this.#storedSession) this.#events.deleteStored()
    }
    resume()
  }
}
