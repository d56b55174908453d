// Polls the cluster while the page is visible, and keeps the latest state.
// Invariant: a node that does not respond is never a leader in `state`.
import type { AdminResponse } from '../../api/schemas.ts'
import { Observable } from '../../protocol/observable.ts'
import type { Store } from '../../ui/store.ts'
import { AdminApiError, type AdminClient, UnreachableError } from './admin-client.ts'
import { type FallbackNode, fallbackNodes } from './fallback-nodes.ts'
import type { ClusterView, LeaderChange, MetricsSample, NodeView } from './types.ts'

const POLL_EVERY_MS = 600
/** Limits concurrent polls. An unresponsive node delays responses briefly, and the next poll does not wait for them. */
const POLLS_IN_FLIGHT_MAX = 3
const METRICS_EVERY_MS = 5000
/** While no leader changes, the history is fetched at this interval. */
const HISTORY_EVERY_MS = 10_000
/** After a leader change, the nodes need a moment to agree on its time. */
const HISTORY_SETTLES_MS = 2000

export interface ClusterState {
  view: ClusterView | null
  /** The time when the view was received, by the cluster's clock. */
  seenAt: number
  /** The home node: the one that served the page. */
  home: string | null
  /** No node responds, so `view` is the last known state. */
  isDisconnected: boolean
  fallbacks: readonly FallbackNode[]
  changes: readonly LeaderChange[]
  metrics: Readonly<Record<string, readonly MetricsSample[]>>
  /** The time when each node went down, if it is known. */
  downSince: Readonly<Record<string, number>>
}

const INITIAL_STATE: ClusterState = {
  view: null,
  seenAt: 0,
  home: null,
  isDisconnected: false,
  fallbacks: [],
  changes: [],
  metrics: {},
  downSince: {},
}

export class ClusterPoller extends Observable<ClusterState> implements Store<ClusterState> {
  readonly client: AdminClient
  state = INITIAL_STATE
  readonly #onLogout: () => void
  #timers: ReturnType<typeof setInterval>[] = []
  #pollsInFlight = 0
  #lastStarted = 0
  #lastApplied = 0
  #historyAt = 0

  constructor(client: AdminClient, onLogout: () => void) {
    super()
    this.client = client
    this.#onLogout = onLogout
  }

  start(): void {
    const isVisible = () => document.visibilityState === 'visible'
    this.#timers = [
      setInterval(() => isVisible() && void this.poll(), POLL_EVERY_MS),
      setInterval(() => isVisible() && void this.#pollMetrics(), METRICS_EVERY_MS),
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

  /** Polls immediately. It is also called after an action, so that the result appears without delay. */
  async poll(): Promise<void> {
    if (this.#pollsInFlight >= POLLS_IN_FLIGHT_MAX) return
    this.#pollsInFlight++
    const number = ++this.#lastStarted
    try {
      const view = await this.client.request<ClusterView>('cluster')
      // A response is stale if a later poll has already finished.
      if (number > this.#lastApplied) {
        this.#lastApplied = number
        this.#applyView(view)
      }
    } catch (error) {
      if (error instanceof AdminApiError && error.status === 401) this.#onLogout()
      else if (error instanceof UnreachableError && number > this.#lastApplied) this.#handleUnreachable()
    } finally {
      this.#pollsInFlight--
    }
  }

  #applyView(reported: ClusterView) {
    const now = this.client.now()
    const view = withoutDeadLeaders(withoutUnresponsive(reported))
    const hasChanged = this.state.view?.shards.some(({ leader }, at) => leader !== view.shards[at]?.leader)
    const home = this.client.base === this.client.ownUrl ? view.node : this.state.home
    const fallbacks = fallbackNodes(view.nodes, home, new URL(this.client.ownUrl))
    this.client.setFallbackNodes(fallbacks)
    this.#set({
      view,
      seenAt: now,
      isDisconnected: false,
      home,
      fallbacks,
      downSince: downSince(view, this.state, now),
    })
    if (hasChanged || now - this.#historyAt > HISTORY_EVERY_MS) {
      this.#historyAt = hasChanged ? now - HISTORY_EVERY_MS + HISTORY_SETTLES_MS : now
      void this.#pollHistory()
    }
  }

  /** Keeps the last known state when no node responds, but marks the nodes that were tried as down. */
  #handleUnreachable() {
    const { view, isDisconnected, home, fallbacks } = this.state
    if (!view || isDisconnected) return this.#set({ isDisconnected: true })
    const tried = [
      view.node,
      home,
      ...fallbacks.flatMap(fallback => (fallback.isPrivate && fallback.url ? fallback.node : [])),
    ]
    const nodes = view.nodes.map(node => (tried.includes(node.node) ? { ...node, up: false } : node))
    this.#set({ isDisconnected: true, view: withoutDeadLeaders({ ...view, nodes }) })
  }

  async #pollHistory() {
    const history = await this.client.request<AdminResponse<'LeaderChanges'>>('history/leaders').catch(() => null)
    if (!history) return
    const { view } = this.state
    this.#set({ changes: history.changes })
    if (view) this.#set({ downSince: downSince(view, this.state, this.client.now()) })
  }

  async #pollMetrics() {
    if (this.state.isDisconnected) return
    const up = this.state.view?.nodes.filter(node => node.up) ?? []
    const samples = await Promise.all(
      up.map(async ({ node }) => {
        const response = await this.client
          .request<AdminResponse<'NodeFigures'>>(`nodes/${node}/figures`)
          .catch(() => null)
        return response ? [[node, response.figures] as const] : []
      }),
    )
    this.#set({ metrics: { ...this.state.metrics, ...Object.fromEntries(samples.flat()) } })
  }
}

/**
 * Marks hung nodes as down. They stop reporting on their replicas seconds before the other nodes detect the failure. A
 * node that still leads a shard is only slow.
 */
export function withoutUnresponsive(view: ClusterView): ClusterView {
  const isUnresponsive = (name: string) => {
    const replicas = view.shards.flatMap(shard => shard.replicas.filter(replica => replica.node === name))
    const leads = view.shards.some(shard => shard.leader === name)
    return name !== view.node && !leads && replicas.length > 0 && replicas.every(replica => replica.applied === null)
  }
  return { ...view, nodes: view.nodes.map(node => (isUnresponsive(node.node) ? { ...node, up: false } : node)) }
}

/** Removes leaders that are down, even if other nodes still report them. */
export function withoutDeadLeaders(view: ClusterView): ClusterView {
  const down = new Set(view.nodes.filter(node => !node.up).map(node => node.node))
  const shards = view.shards.map(shard => (down.has(shard.leader ?? '') ? { ...shard, leader: null } : shard))
  return { ...view, shards }
}

/** Estimates when each node went down, from the page's own polls or from the end of its last leadership. */
function downSince(view: ClusterView, before: ClusterState, now: number): Record<string, number> {
  const since = ({ node }: NodeView) => {
    if (before.downSince[node]) return before.downSince[node]
    if (before.view?.nodes.some(each => each.node === node && each.up)) return now
    const ends = before.changes.flatMap(change => (change.node === node && change.until_ms) || [])
    return ends.length > 0 ? Math.max(...ends) : null
  }
  const down = view.nodes.filter(node => !node.up).map(node => [node.node, since(node)] as const)
  return Object.fromEntries(down.flatMap(([node, time_ms]) => (time_ms === null ? [] : [[node, time_ms]])))
}
