// Looks at the cluster again and again while the page is seen, and keeps what was seen last.
// Invariant: a node that does not answer leads nothing in `state`.
import type { AdminResponse } from '../../api/schemas.ts'
import { Observable } from '../../protocol/observable.ts'
import type { Store } from '../../ui/store.ts'
import { AdminApiError, type AdminClient, UnreachableError } from './admin-client.ts'
import { type FallbackNode, fallbackNodes } from './fallback-nodes.ts'
import { LeaderHistory } from './leader-history.ts'
import type { ClusterView, LeaderChange, MetricsSample, NodeView } from './types.ts'

const POLL_EVERY_MS = 600
/** Questions under way: a node that hangs holds up answers for a moment, and the next look does not wait for it. */
const LOOKS_MAX = 3
const METRICS_EVERY_MS = 5000
/** As long as no leader changes, the history is only asked for now and then. */
const HISTORY_EVERY_MS = 10_000
/** After a change of leaders the nodes need a moment until they agree on when it was. */
const HISTORY_SETTLES_MS = 2000

export interface ClusterState {
  view: ClusterView | null
  /** When the view was answered, by the nodes' clocks. */
  seenAt: number
  /** The node that served the page. */
  home: string | null
  /** Nobody answers: `view` is what was seen last. */
  isLost: boolean
  doors: readonly FallbackNode[]
  changes: readonly LeaderChange[]
  /** The nodes tell who led when; without it, the page has only what it saw itself. */
  hasHistory: boolean
  figures: Readonly<Record<string, readonly MetricsSample[]>>
  /** Since when each node that is down has been so, as far as it is known. */
  downSince: Readonly<Record<string, number>>
}

const BEGINNING: ClusterState = {
  view: null,
  seenAt: 0,
  home: null,
  isLost: false,
  doors: [],
  changes: [],
  hasHistory: true,
  figures: {},
  downSince: {},
}

export class ClusterPoller extends Observable<ClusterState> implements Store<ClusterState> {
  readonly operators: AdminClient
  state = BEGINNING
  readonly #onLogout: () => void
  readonly #seen = new LeaderHistory()
  #timers: ReturnType<typeof setInterval>[] = []
  #looks = 0
  #asked = 0
  #answered = 0
  #historyAt = 0

  constructor(operators: AdminClient, onLogout: () => void) {
    super()
    this.operators = operators
    this.#onLogout = onLogout
  }

  start(): void {
    const isSeen = () => document.visibilityState === 'visible'
    this.#timers = [
      setInterval(() => isSeen() && void this.poll(), POLL_EVERY_MS),
      setInterval(() => isSeen() && void this.#pollMetrics(), METRICS_EVERY_MS),
    ]
    document.addEventListener('visibilitychange', this.#pollAgain)
    void this.poll().then(() => this.#pollMetrics())
  }

  stop(): void {
    for (const timer of this.#timers) clearInterval(timer)
    document.removeEventListener('visibilitychange', this.#pollAgain)
    this.clearListeners()
  }

  readonly #pollAgain = () => {
    if (document.visibilityState === 'visible') void this.poll()
  }

  #set(next: Partial<ClusterState>) {
    this.state = { ...this.state, ...next }
    this.notify(() => this.state)
  }

  /** Asks now. Also after something was done, so that it is seen at once. */
  async poll(): Promise<void> {
    if (this.#looks >= LOOKS_MAX) return
    this.#looks++
    const number = ++this.#asked
    try {
      const view = await this.operators.request<ClusterView>('cluster')
      // An answer that was overtaken by a later one is old.
      if (number > this.#answered) {
        this.#answered = number
        this.#applyView(view)
      }
    } catch (error) {
      if (error instanceof AdminApiError && error.status === 401) this.#onLogout()
      else if (error instanceof UnreachableError && number > this.#answered) this.#handleUnreachable()
    } finally {
      this.#looks--
    }
  }

  #applyView(told: ClusterView) {
    const now = this.operators.now()
    const view = withoutDeadLeaders(withoutUnresponsive(told))
    const hasChanged = this.#seen.record(view.shards, now)
    const home = this.operators.base === this.operators.own ? view.node : this.state.home
    const known = fallbackNodes(view.nodes, home, new URL(this.operators.own))
    this.operators.setFallbackNodes(known)
    this.#set({
      view,
      seenAt: now,
      isLost: false,
      home,
      doors: known,
      downSince: downSince(view, this.state, now),
      ...(this.state.hasHistory ? {} : { changes: [...this.#seen.changes] }),
    })
    if (hasChanged || now - this.#historyAt > HISTORY_EVERY_MS) {
      this.#historyAt = hasChanged ? now - HISTORY_EVERY_MS + HISTORY_SETTLES_MS : now
      void this.#pollHistory()
    }
  }

  /** Nobody answers. What was seen last stays, but for the nodes that were asked. */
  #handleUnreachable() {
    const { view, isLost, home, doors } = this.state
    if (!view || isLost) return this.#set({ isLost: true })
    const asked = [view.node, home, ...doors.flatMap(door => (door.isPrivate && door.url ? door.node : []))]
    const nodes = view.nodes.map(node => (asked.includes(node.node) ? { ...node, up: false } : node))
    this.#set({ isLost: true, view: withoutDeadLeaders({ ...view, nodes }) })
  }

  async #pollHistory() {
    if (!this.state.hasHistory) return
    try {
      const { changes } = await this.operators.request<AdminResponse<'LeaderChanges'>>('history/leaders')
      const { view } = this.state
      this.#set({ changes })
      if (view) this.#set({ downSince: downSince(view, this.state, this.operators.now()) })
    } catch (error) {
      if (error instanceof AdminApiError && error.status === 404) {
        this.#set({ hasHistory: false, changes: [...this.#seen.changes] })
      }
    }
  }

  async #pollMetrics() {
    if (this.state.isLost) return
    const up = this.state.view?.nodes.filter(node => node.up) ?? []
    const told = await Promise.all(
      up.map(async ({ node }) => {
        const answer = await this.operators
          .request<AdminResponse<'NodeFigures'>>(`nodes/${node}/figures`)
          .catch(() => null)
        return answer ? [[node, answer.figures] as const] : []
      }),
    )
    this.#set({ figures: { ...this.state.figures, ...Object.fromEntries(told.flat()) } })
  }
}

/** A node that hangs says nothing of its replicas, seconds before the others give up on it. One that still leads is only slow. */
export function withoutUnresponsive(view: ClusterView): ClusterView {
  const isSilent = (name: string) => {
    const own = view.shards.flatMap(shard => shard.replicas.filter(replica => replica.node === name))
    const leads = view.shards.some(shard => shard.leader === name)
    return name !== view.node && !leads && own.length > 0 && own.every(replica => replica.applied === null)
  }
  return { ...view, nodes: view.nodes.map(node => (isSilent(node.node) ? { ...node, up: false } : node)) }
}

/** A leader that does not answer serves nobody, whatever the others remember. */
export function withoutDeadLeaders(view: ClusterView): ClusterView {
  const down = new Set(view.nodes.filter(node => !node.up).map(node => node.node))
  const shards = view.shards.map(shard => (down.has(shard.leader ?? '') ? { ...shard, leader: null } : shard))
  return { ...view, shards }
}

/** Since when each node that is down has been so, as far as the page saw it or the shards that it led tell. */
function downSince(view: ClusterView, before: ClusterState, now: number): Record<string, number> {
  const since = ({ node }: NodeView) => {
    if (before.downSince[node]) return before.downSince[node]
    if (before.view?.nodes.some(each => each.node === node && each.up)) return now
    const ends = before.changes.flatMap(change => (change.node === node && change.until_ms) || [])
    return ends.length > 0 ? Math.max(...ends) : null
  }
  const down = view.nodes.filter(node => !node.up).map(node => [node.node, since(node)] as const)
  return Object.fromEntries(down.flatMap(([node, at]) => (at === null ? [] : [[node, at]])))
}
