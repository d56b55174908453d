// Counts the agent's unread and late conversations on the server, because a long list is only partly loaded.

import type { InboxPage } from '../../api/types.ts'
import type { Desk } from './desk.ts'
import { reloadInterval } from './poll-interval.ts'

export interface Totals {
  unread: number
  /** Includes those that have missed their target. */
  atRisk: number
  /** The session at risk whose reply is due first. */
  mostUrgent: string | undefined
}

/** The delay after a change. It includes the time until the node knows what the agent has read. */
const DELAY_MS = 2000
/** The delay of the first request, which leaves the connections to the list's rows. */
const FIRST_DELAY_MS = 300
/** Nothing is pushed when a conversation becomes at risk, or is read on another device. A hidden page alerts too. */
const POLL_MS = 15_000

export class OwnTotals {
  /** Null until the first response, and while every conversation is loaded. */
  value: Totals | null = null
  #desk: Desk
  #onChange: () => void
  #isNeeded = false
  #timer: ReturnType<typeof setTimeout> | undefined
  #dueAt = Number.POSITIVE_INFINITY
  #requestId = 0
  #shownId = 0

  constructor(desk: Desk, onChange: () => void) {
    this.#desk = desk
    this.#onChange = onChange
  }

  setNeeded(isNeeded: boolean): void {
    if (isNeeded === this.#isNeeded) return
    this.#isNeeded = isNeeded
    this.value = null
    clearTimeout(this.#timer)
    this.#dueAt = Number.POSITIVE_INFINITY
    this.refreshSoon(FIRST_DELAY_MS)
  }

  /** Later calls never postpone the request, so a steady stream of changes cannot freeze the totals. */
  refreshSoon(wait_ms = DELAY_MS): void {
    if (!this.#isNeeded || this.#desk.api.isStopped || Date.now() + wait_ms >= this.#dueAt) return
    clearTimeout(this.#timer)
    this.#dueAt = Date.now() + wait_ms
    this.#timer = setTimeout(() => void this.#load(), wait_ms)
  }

  async #load() {
    const { api, account, state } = this.#desk
    const requestId = ++this.#requestId
    this.#dueAt = Number.POSITIVE_INFINITY
    const get = (query: string) =>
      api.get<InboxPage>(`inbox?state=open&agent=${account.agent}&limit=1&${query}`).catch(() => null)
    const [all, late] = await Promise.all([get('count_unread=true'), state.hasSla ? get('sla=at_risk&sort=due') : NONE])
    if (!this.#isNeeded || requestId < this.#shownId) return
    this.#shownId = requestId
    const before = this.value
    // A count never falls because a request or a shard has failed.
    const next = (page: { partial: boolean } | null, count?: number | null, known = 0) =>
      Math.max(count ?? 0, page?.partial === false ? 0 : known)
    this.value = {
      unread: next(all, all?.unread, before?.unread),
      atRisk: next(late, late?.total, before?.atRisk),
      mostUrgent: late?.lines[0]?.session ?? before?.mostUrgent,
    }
    this.#onChange()
    this.refreshSoon(reloadInterval(POLL_MS, state.people.length))
  }
}

const NONE: InboxPage = { lines: [], next: null, total: 0, partial: false }
