// Applies one action to many conversations, with the writes that it takes for a single one.
// Invariant: a conversation is changed only if it is still its session's last, and matches the view of its selection.

import { isTemporary } from '../../api/site-api.ts'
import type { LineView } from '../../protocol/agent-frames.ts'
import { ApiError, retryAfterMs } from '../../protocol/api.ts'
import { Observable } from '../../protocol/observable.ts'
import { randomId } from '../../protocol/outbox.ts'
import type { Desk, Recipient } from '../desk/desk.ts'
import { rowFromView } from '../desk/inbox-row.ts'
import { entryKey } from '../desk/lists.ts'
import { isClaimable } from '../desk/ownership.ts'
import { readHead } from '../desk/read-head.ts'
import { type Filters, matchesFilters } from '../desk/views.ts'
import { canChange, isSupervisor } from '../permissions.ts'
import type { Screen } from '../screen.ts'
import type { Check } from './selection.ts'

/** Browsers allow six connections per host, so this leaves two for the agent's other work. */
export const CONCURRENCY = 4
/** The limit of `GET /v1/inbox/lines`. */
const BATCH = 100
const ATTEMPTS_MAX = 6
const RETRY_MS = 400
/** The agent's replies share the rate limit. A longer pause than the server asks for leaves room for them. */
const PAUSE_MS_MIN = 1000

export type BulkAction =
  | { kind: 'resolve' }
  | { kind: 'transfer'; to: Recipient }
  | { kind: 'label'; label: string; on: boolean }
  | { kind: 'snooze'; until: number }

type Write = [route: string, body: object]

export interface Failure {
  session: string
  name: string | null
  reason: 'changed' | 'new_message' | 'closed' | 'not_yours' | 'unassigned' | 'network' | 'refused'
  /** The server's explanation of a refusal. */
  detail?: string | undefined
}

export interface BulkJob {
  action: BulkAction
  filters: Filters | null
  status: 'running' | 'canceling' | 'ended'
  total: number
  succeeded: number
  failures: readonly Failure[]
}

/** Only these can succeed when they are sent again. */
export const isRetryable = ({ reason }: Failure) => reason === 'network'

/** The checked conversations, without those whose rows show that the agent cannot apply this action to them. */
export function eligibleFor(screen: Screen, kind: BulkAction['kind']): string[] {
  const { me, site } = screen.desk.state
  const rows = new Map(screen.lists.state.entries.map(entry => [entryKey(entry), entry.row]))
  return [...screen.selection.state.sessions].filter(session => {
    const row = rows.get(session)
    if (!row || kind === 'label') return true
    // A teammate's conversation may be taken over.
    return kind === 'transfer' ? row.state !== 'closed' : canChange(kind, row, me) || isClaimable(site, row)
  })
}

/** Applies the action to the eligible conversations. */
export function runBulk(screen: Screen, action: BulkAction): void {
  const { filters, checks } = screen.selection
  screen.open(null)
  void runnerOf(screen).run(action, eligibleFor(screen, action.kind), filters, checks)
  // Labeling leaves the conversations in the list, and is often followed by another action.
  if (action.kind !== 'label') screen.selection.clear()
}

export function runnerOf(screen: Screen): BulkRunner {
  if (screen.bulk) return screen.bulk
  const runner = new BulkRunner(screen.desk)
  let { view } = screen.lists.state
  // The result belongs to the list in which it appeared.
  screen.lists.subscribe(next => {
    if (next.view !== view) runner.dismiss()
    view = next.view
  })
  screen.bulk = runner
  return runner
}

export class BulkRunner extends Observable<{ job: BulkJob | null }> {
  #desk: Desk
  #state: { job: BulkJob | null } = { job: null }
  /** After one worker is rate limited, all workers wait until this time. */
  #pausedUntil = 0
  #checks: ReadonlyMap<string, Check> = new Map()

  constructor(desk: Desk) {
    super()
    this.#desk = desk
  }

  get state(): { job: BulkJob | null } {
    return this.#state
  }

  get isBusy(): boolean {
    return this.#state.job !== null && this.#state.job.status !== 'ended'
  }

  async run(
    action: BulkAction,
    sessions: readonly string[],
    filters: Filters | null,
    checks: ReadonlyMap<string, Check>,
  ): Promise<void> {
    if (this.isBusy) return
    this.#checks = checks
    this.#set({ action, filters, status: 'running', total: sessions.length, succeeded: 0, failures: [] })
    for (let at = 0; at < sessions.length && this.#isRunning; at += BATCH) {
      await this.#runBatch(action, sessions.slice(at, at + BATCH), filters)
    }
    this.#update(() => ({ status: 'ended' }))
  }

  /** Requests in flight still finish, and nothing is rolled back. */
  cancel(): void {
    if (this.isBusy) this.#update(() => ({ status: 'canceling' }))
  }

  retryFailed(): void {
    const { job } = this.#state
    if (!job) return
    const sessions = job.failures.filter(isRetryable).map(({ session }) => session)
    void this.run(job.action, sessions, job.filters, this.#checks)
  }

  dismiss(): void {
    if (this.#state.job?.status === 'ended') this.#set(null)
  }

  get #isRunning() {
    return this.#state.job?.status === 'running' && !this.#desk.api.isStopped
  }

  async #runBatch(action: BulkAction, sessions: readonly string[], filters: Filters | null) {
    const path = `inbox/lines?sessions=${sessions.join(',')}`
    const load = () => this.#desk.api.get<{ lines: LineView[]; partial: boolean }>(path)
    const page = await this.#retry(load).catch(() => null)
    const lines = new Map(page?.lines.map(line => [line.session, line]))
    const queue = [...sessions]
    const work = async () => {
      for (let session = queue.shift(); session && this.#isRunning; session = queue.shift()) {
        const line = lines.get(session)
        if (!line) this.#fail({ session, name: null, reason: !page || page.partial ? 'network' : 'changed' })
        else await this.#apply(action, line, filters)
      }
    }
    await Promise.all(Array.from({ length: CONCURRENCY }, work))
  }

  async #apply(action: BulkAction, line: LineView, filters: Filters | null) {
    const { session } = line
    const row = rowFromView(line)
    const check = this.#checks.get(session)
    const hasReturned = (line.conversation ?? 0) > (check?.conversation ?? Infinity)
    const writes =
      hasReturned || (filters && !matchesFilters(filters, row, Date.now() + this.#desk.api.skewMs))
        ? 'changed'
        : this.#writesFor(action, line)
    if (typeof writes === 'string') return this.#fail({ session, name: row.name, reason: writes })
    try {
      // A reply that is still being sent would be rejected after the change.
      if (this.#desk.rowOf(session)) await this.#desk.conversation(session).whenSent()
      let guard = {}
      if (action.kind === 'resolve') {
        const { read, hasNewMessage } = await this.#retry(() => readHead(this.#desk.api, session, check?.at ?? 0))
        if (hasNewMessage) return this.#fail({ session, name: row.name, reason: 'new_message' })
        guard = { read }
      }
      for (const [at, [route, body]] of writes.entries()) {
        const key = randomId(12)
        const path = `conversations/${session}/${route}`
        await this.#retry(() => this.#desk.api.write('POST', path, { ...body, ...guard }, key), at > 0)
      }
      this.#update(({ succeeded }) => ({ succeeded: succeeded + 1 }))
    } catch (error) {
      if (error instanceof ApiError && error.status === 429) return
      if (error instanceof ApiError && error.status === 403)
        return this.#fail({ session, name: row.name, reason: 'not_yours' })
      const detail = error instanceof ApiError && !error.isTemporary ? (await error.problem()).detail : undefined
      this.#fail({ session, name: row.name, reason: isTemporary(error) ? 'network' : 'refused', detail })
    }
  }

  #writesFor(action: BulkAction, line: LineView): Write[] | Failure['reason'] {
    const { me, site } = this.#desk.state
    const { state, conversation } = line
    if (action.kind === 'label') return [['events', { label: { label: action.label, on: action.on } }]]
    if (state === 'closed') return 'closed'
    const take: Write = ['take', { conversation }]
    const canClaim = isClaimable(site, line)
    const isAllowed = canChange(action.kind, line, me)
    if (action.kind === 'transfer' && action.to.agent === me.agent && !isAllowed) {
      // The server decides whether a teammate's conversation can be taken over.
      return [state === 'waiting' ? take : state === 'bot' ? ['takeover', {}] : ['transfer', action.to]]
    }
    if (!isAllowed && !canClaim) return 'not_yours'
    if (action.kind === 'resolve') return [['close', {}]]
    const claim = canClaim ? [take] : []
    if (action.kind === 'snooze') return [...claim, ['events', { snooze: { conversation, until: action.until } }]]
    const { agent, team } = action.to
    const transfer: Write = ['transfer', action.to]
    if (agent) return isSupervisor(me.role) ? [transfer] : [...claim, transfer]
    if (team && canClaim) return [take, transfer]
    return state === 'waiting' && !team ? 'unassigned' : [transfer]
  }

  /**
   * Retries a temporary error a few times. A rate-limited request is retried until the job is canceled. One that
   * `completes` a change is sent even after that.
   */
  async #retry<Result>(request: () => Promise<Result>, completes = false): Promise<Result> {
    for (let attempts = 1; ; ) {
      while (this.#isRunning && Date.now() < this.#pausedUntil) await sleep(this.#pausedUntil - Date.now())
      // The request was not sent, so it counts as neither a success nor a failure.
      if (!this.#isRunning && attempts === 1 && !completes) throw new ApiError(429)
      try {
        return await request()
      } catch (error) {
        if (error instanceof ApiError && error.status === 429 && this.#isRunning) {
          const wait_ms = Math.max(retryAfterMs(await error.problem()) || 0, PAUSE_MS_MIN)
          this.#pausedUntil = Math.max(this.#pausedUntil, Date.now() + wait_ms)
        } else if (isTemporary(error) && attempts < ATTEMPTS_MAX && this.#isRunning) await sleep(RETRY_MS * attempts++)
        else throw error
      }
    }
  }

  #fail(failure: Failure) {
    this.#update(({ failures }) => ({ failures: [...failures, failure] }))
  }

  #update(change: (job: BulkJob) => Partial<BulkJob>) {
    const { job } = this.#state
    if (job) this.#set({ ...job, ...change(job) })
  }

  #set(job: BulkJob | null) {
    this.#state = { job }
    this.schedule(() => this.notify(() => this.#state))
  }
}

/** Sleeps for a second at most, so that a canceled job ends promptly. */
const sleep = (ms: number) => new Promise(resolve => setTimeout(resolve, Math.min(ms, 1000)))
