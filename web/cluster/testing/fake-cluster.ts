// An in-memory cluster that serves the routes under `/admin/v1/`, for the states page and for tests.

import { sample } from '../../ui/api-reference/sample.ts'
import { findLast } from '../../ui/list.ts'
import type { ClusterView, LeaderChange, MetricsSample, NodeView, ShardView, WarningCause } from '../api/types.ts'
import { responsesAt } from './responses.ts'

const SAMPLE_INTERVAL_MS = 5000
const SAMPLE_COUNT = 120

interface Call {
  method: string
  path: string
  body: unknown
}

export class FakeCluster {
  /** The reference time for all timestamps in the cluster. */
  now = Date.now()
  view: ClusterView
  changes: LeaderChange[] = []
  readonly health = { warnings: [] as string[], causes: [] as WarningCause[] }
  role = 'admin'
  /** Nodes that the page cannot reach, although other nodes may. */
  unreachable = new Set<string>()
  /** If set, every write is rejected with this message. */
  writeError: string | null = null
  /** The responses to all other requests, by method and path. */
  readonly responses = responsesAt(this.now)
  readonly calls: Call[] = []

  constructor(nodeCount = 3, shardCount = 6) {
    const name = (index: number) => `n${index + 1}`
    const nodes: NodeView[] = Array.from({ length: nodeCount }, (_, index) => ({
      node: name(index),
      peer: `10.0.0.${index + 1}:7080`,
      client: `10.0.0.${index + 1}:8080`,
      admin: `10.0.0.${index + 1}:9080`,
      up: true,
      state: 'active',
      dead: false,
      zone: `rack ${index + 1}`,
    }))
    const leaders = ['n1', 'n3', 'n2', 'n1', 'n3', 'n2', 'n1']
    const shards: ShardView[] = Array.from({ length: shardCount + 1 }, (_, index) => ({
      shard: `g${index}`,
      leader: leaders[index % leaders.length] ?? 'n1',
      epoch: 4,
      replicas: [0, 1, 2].map(slot => ({
        replica: `r${3 * index + slot + 1}`,
        node: name(slot),
        voter: true,
        lag: 0,
        caught_up: true,
      })),
    }))
    this.view = { node: 'n1', name: null, health: this.health, nodes, shards, encoders: [], https: [] }
    for (const { shard, leader, epoch } of shards) {
      const from_ms = this.now - 40 * 60_000
      this.changes.push({ shard, node: leader ?? '', epoch, from_ms, until_ms: null, gap_ms: null })
    }
  }

  warn(cause: WarningCause): void {
    this.health.warnings.push(cause.text)
    this.health.causes.push(cause)
  }

  /** Makes the voter on n3 receive a copy of g1. */
  startCopy(): void {
    const copy = { sent_bytes: 12e9, total_bytes: 58e9, remaining_s: 1390, blocked: null }
    const shard = this.view.shards[1]
    if (shard) shard.leader = 'n1'
    Object.assign(shard?.replicas[2] ?? {}, { lag: null, caught_up: false, copy })
    this.warn({ node: 'n3', text: 'n3: copying g1', about: 'replica_copy', shard: 'g1', copy })
    this.warn({ node: null, text: 'Do not stop n1 or n2', about: 'nodes_required', nodes: ['n1', 'n2'] })
  }

  /** Stops a node `ago_ms` before now. Its shards get new leaders if they still have a majority. */
  kill(name: string, ago_ms = 0, gap_ms = 47): void {
    for (const node of this.view.nodes) if (node.node === name) node.up = false
    const up = this.view.nodes.filter(node => node.up).map(node => node.node)
    for (const shard of this.view.shards) {
      for (const replica of shard.replicas) if (replica.node === name) replica.lag = null
      const voters = shard.replicas.filter(replica => up.includes(replica.node)).map(replica => replica.node)
      const hasMajority = 2 * voters.length > shard.replicas.length
      if (shard.leader === name || !hasMajority) {
        this.setLeader(
          shard,
          hasMajority ? (voters[Number(shard.shard.slice(1)) % voters.length] ?? null) : null,
          ago_ms,
          gap_ms,
        )
      }
    }
  }

  /** Changes a shard's leader. Null leaves the shard without one. */
  setLeader(shard: ShardView, leader: string | null, ago_ms = 0, gap_ms = 3): void {
    const before = findLast(this.changes, change => change.shard === shard.shard)
    const ended = this.now - ago_ms
    if (before) before.until_ms = ended
    shard.leader = leader
    if (!leader) return
    shard.epoch++
    const { shard: name, epoch } = shard
    this.changes.push({ shard: name, node: leader, epoch, from_ms: ended + gap_ms, until_ms: null, gap_ms })
  }

  metricsOf(name: string): MetricsSample[] {
    const offset = this.view.nodes.findIndex(node => node.node === name)
    return Array.from({ length: SAMPLE_COUNT }, (_, index) => {
      const wave = Math.sin(index / 7 + offset) + Math.sin(index / 2.3) / 2
      return {
        at_ms: this.now - (SAMPLE_COUNT - index - 1) * SAMPLE_INTERVAL_MS,
        sockets: Math.round(4100 + 140 * wave),
        acks_per_s: 398 + 20 * wave,
        ack_p50_ms: 1.8,
        ack_p99_ms: 6.4 + 1.4 * wave,
        cpu_cores: 0.42 + 0.1 * wave,
        memory_bytes: 612e6 + index * 4e5,
        disk_free_bytes: 412e9,
        disk_bytes: 1e12,
      }
    })
  }

  /** Applies a node state change or a leader transfer. Returns null for any other write. */
  #write(path: string, body: { state?: NodeView['state']; to?: string } | null): object | null {
    const [, name] = /^nodes\/(n\d+)\/state$/.exec(path) ?? []
    const node = this.view.nodes.find(each => each.node === name)
    const [, shardName] = /^shards\/(g\d+)\/leader$/.exec(path) ?? []
    const shard = this.view.shards.find(each => each.shard === shardName)
    if (node && body?.state) {
      node.state = body.state
      for (const each of this.view.shards) {
        const other = each.replicas.find(replica => replica.node !== name && replica.lag !== null)
        if (each.leader === name && body.state !== 'active') this.setLeader(each, other?.node ?? null)
      }
      return { node: name, state: node.state, next: null }
    }
    if (shard && body?.to) {
      this.setLeader(shard, body.to)
      return { shard: shardName, leader: body.to }
    }
    return null
  }

  readonly fetch = async (input: RequestInfo | URL, init: RequestInit = {}): Promise<Response> => {
    const url = new URL(String(input))
    const [, path = ''] = /\/admin\/v1\/(.*)$/.exec(url.pathname) ?? []
    if (url.pathname === '/openapi.json') return jsonResponse(sample)
    const method = init.method ?? 'GET'
    const target = this.view.nodes.find(node => node.admin === url.host)?.node ?? 'n1'
    if (this.unreachable.has(target)) throw new TypeError('Failed to fetch')
    if (method !== 'GET') this.calls.push({ method, path, body: JSON.parse(String(init.body ?? 'null')) })
    if (path === 'cluster') return jsonResponse({ ...this.view, node: target, health: this.health })
    if (path === 'me') return jsonResponse({ role: this.role, node: target })
    if (path === 'history/leaders') return jsonResponse({ changes: this.changes, nodes: [] })
    const [, node] = /^nodes\/(n\d+)\/figures$/.exec(path) ?? []
    if (node) return jsonResponse({ node, figures: this.metricsOf(node) })
    if (method !== 'GET' && this.writeError) return jsonResponse({ title: 'Forbidden', detail: this.writeError }, 403)
    const result = method !== 'GET' && this.#write(path, JSON.parse(String(init.body ?? 'null')))
    if (result) return jsonResponse(result)
    const response = this.responses[`${method} ${path}`]
    return response === undefined ? jsonResponse({ title: 'Not Found' }, 404) : jsonResponse(response)
  }
}

const jsonResponse = (body: unknown, status = 200) =>
  new Response(JSON.stringify(body), { status, headers: { 'Content-Type': 'application/json' } })
