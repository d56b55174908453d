// Checks the cluster page while `make chaos` injects faults under load. It takes minutes and needs root:
// MEASURE=1 npx vitest run --config e2e/vitest.config.ts e2e/chaos

import { type ChildProcess, spawn } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { createInterface } from 'node:readline'
import type { Browser, Page } from 'playwright-core'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { findLast } from '../ui/list.ts'
import { launch, openPage } from './browser.ts'
import { until } from './cluster.ts'
import { type Leaders, openCluster, shownLeaders } from './cluster-page.ts'

const MINUTES = Number(process.env.MEASURE_MINUTES ?? 5)
const SEED = process.env.MEASURE_SEED ?? '1'
const KINDS = (
  process.env.MEASURE_KINDS ?? 'kills,stops,power,cuts,loss,delay,clocks,disks,data,drain,transfer,restart,join'
).split(',')
/** The page must show a failed node or a new leader within this time. */
const SEEN_WITHIN_MS = 2000
/** With fewer clients, a node cannot detect that they are cut off. */
const CLIENTS_MIN = 5
const REQUEST_TIMEOUT_MS = 1000
const POLL_INTERVAL_MS = 100

interface ClusterView {
  node: string
  shards: { shard: string; epoch: number; serving: boolean }[]
}

/** Tracks the longest time for which the page showed something incorrect. */
class MismatchTracker {
  longest_ms = 0
  description = ''
  readonly #since = new Map<string, number>()

  record(key: string, isWrong: boolean, since: number, description: string) {
    if (!isWrong) {
      this.#since.delete(key)
      return
    }
    const startedAt = this.#since.get(key) ?? since
    this.#since.set(key, startedAt)
    const duration_ms = Date.now() - startedAt
    if (duration_ms <= this.longest_ms) return
    const fault = findLast(logLines, line => / #\d+ /.test(line))?.trim()
    ;[this.longest_ms, this.description] = [duration_ms, `${description}, after ${fault}`]
  }
}

/** An injected fault, parsed from a line on standard error: `#7 clock-jump [2] 10000 ms off, for 9120 ms`. */
interface Fault {
  line: string
  kind: string
  /** The affected nodes. */
  nodes: string[]
  at: number
  /** How many clients these nodes had. */
  clients: number
  seen_ms?: number
}

/** The cluster's state as shown on the page. */
interface PageState {
  /** `good`, `warn` or `bad`. */
  tone: string
  /** The nodes that are shown as up. */
  up: string[]
  down: string[]
  drained: string[]
  warnings: string[]
  /** The leader of each shard. */
  leaders: Leaders
  /** How many clients each node has. */
  clients: Record<string, number>
}

/** Returns the absolute value of the number that `expression` captures in a fault's line. */
const numberIn = (line: string, expression: RegExp): number => Math.abs(Number(expression.exec(line)?.[1] ?? 0))

/** The number of the fault, e.g. `#7`. */
const idOf = (line: string): string => /#\d+/.exec(line)?.[0] ?? line

/** Whether users would notice the fault. Nodes warn only about significant deviations. */
function isNoticeable({ kind, line, clients }: Fault): boolean {
  // Most corruption is repaired from other replicas, and the node is back before the page could show it.
  if (kind === 'corrupt')
    return !logLines.some(each => each.includes('came back by itself') && each.includes(`${idOf(line)} `))
  if (kind.startsWith('clock-')) return numberIn(line, /(-?\d+) ms off/) > 2000
  if (kind === 'fsync-slow') return numberIn(line, /takes (\d+) ms/) >= 200
  if (kind === 'delay') return numberIn(line, /(\d+) to \d+ ms/) > 80
  if (kind === 'loss') return numberIn(line, /(\d+) %/) >= 5
  if (kind === 'clients-cut') return clients >= CLIENTS_MIN && numberIn(line, /for (\d+) ms/) > SEEN_WITHIN_MS
  // These operations have no deadline. Their effect on leaders and node status is checked continuously.
  return !['join', 'transfer', 'restart'].includes(kind)
}

function isShown({ kind, nodes }: Fault, { tone, up, down, drained, warnings }: PageState): boolean {
  // If a node is shown as down, its other faults need no warning.
  if (nodes.length > 0 && nodes.every(node => down.includes(node))) return true
  const hasWarning = (text: RegExp) => warnings.some(each => text.test(each) && nodes.some(node => each.includes(node)))
  if (kind.startsWith('clock-')) return hasWarning(/clock/)
  if (kind === 'fsync-slow') return hasWarning(/disk/)
  if (['delay', 'loss'].includes(kind)) return hasWarning(/network|packet loss/i)
  if (kind === 'clients-cut') return hasWarning(/clients/)
  if (kind === 'drain') return nodes.some(node => drained.includes(node))
  if (kind === 'joined') return nodes.some(node => up.includes(node))
  if (kind === 'disk-full' && hasWarning(/disk/)) return true
  if (kind === 'flapping' && hasWarning(/network|packet loss/i)) return true
  return tone === 'bad' || nodes.some(node => down.includes(node)) || hasWarning(/can't reach/)
}

const readPageState = async (page: Page): Promise<PageState> => {
  const leaders = await shownLeaders(page)
  const shown = await page.evaluate(() => {
    const texts = (selector: string) => [...document.querySelectorAll(selector)].map(each => each.textContent ?? '')
    const health = document.querySelector('.health')
    return {
      tone: ['good', 'warn', 'bad'].find(tone => health?.classList.contains(tone)) ?? '',
      up: texts('.nodes > li:not(.down) h2'),
      down: texts('.nodes > li.down h2'),
      drained: texts('.nodes > li:has(.tag.info) h2'),
      warnings: texts('.warnings li'),
      clients: Object.fromEntries(
        [...document.querySelectorAll('.nodes > li')].map(node => [
          node.querySelector('h2')?.textContent ?? '',
          Number(node.querySelector('.primary-stats dd')?.textContent) || 0,
        ]),
      ),
    }
  })
  return { ...shown, leaders }
}

let browser: Browser
let chaos: ChildProcess | undefined
const out = mkdtempSync(join(tmpdir(), 'everdesk-chaos-'))
const logLines: string[] = []
const faults: Fault[] = []
let lastState: PageState | undefined
/** The names of the run's machines, which are numbered from 1. */
const names: string[] = []

beforeAll(async () => {
  browser = await launch()
})

afterAll(async () => {
  chaos?.kill('SIGINT')
  await browser?.close()
  rmSync(out, { recursive: true, force: true })
})

function recordFault(line: string, kind: string, nodes: string[]) {
  const clients = nodes.reduce((sum, node) => sum + (lastState?.clients[node] ?? 0), 0)
  faults.push({ line: line.trim(), kind, nodes, at: Date.now(), clients })
}

function handleLogLine(line: string) {
  logLines.push(line)
  const newcomer = /joined as (n\d+)/.exec(line)?.[1]
  if (newcomer) recordFault(line, 'joined', [newcomer])
  const [, kind, machines] = / #\d+ (\S+) \[([\d, ]*)\]/.exec(line) ?? []
  if (!kind || machines === undefined) return
  const nodes = machines.split(', ').map(machine => names[Number(machine) - 1] ?? `n${machine}`)
  recordFault(line, kind, nodes)
}

/** Starts the chaos run. Once the cluster is up, returns the URLs of the nodes' pages and their token. */
async function startChaos(): Promise<{ pages: string[]; token: string }> {
  const binary = process.env.EVERDESK_BIN ?? ''
  const kinds = KINDS.flatMap(kind => ['--only', kind])
  const args = [
    '--seed',
    SEED,
    '--minutes',
    String(MINUTES),
    '--sessions',
    '60',
    '--agents',
    '4',
    '--lasts-max-s',
    '20',
  ]
  chaos = spawn(join(dirname(binary), 'everdesk-chaos'), [...args, ...kinds, '--out', out], {
    stdio: ['ignore', 'ignore', 'pipe'],
  })
  if (chaos.stderr) createInterface(chaos.stderr).on('line', handleLogLine)
  const line = await until('the cluster is up', 120_000, () => logLines.find(line => line.includes('watch it at')))
  return { pages: line.match(/http:\S+/g) ?? [], token: line.split(' ').at(-1) ?? '' }
}

const fetchClusterView = (page: string, token: string): Promise<ClusterView | null> =>
  fetch(new URL('/admin/v1/cluster', page), {
    headers: { Authorization: `Bearer ${token}` },
    signal: AbortSignal.timeout(REQUEST_TIMEOUT_MS),
  })
    .then(response => (response.ok ? (response.json() as Promise<ClusterView>) : null))
    .catch(() => null)

/** A node's own view of the cluster. */
interface NodeStatus {
  view: ClusterView | null
  /** When the node stopped responding. */
  silentSince: number | null
}

/** Polls each node in its own loop, so that a hung node does not delay the others. */
function watchNodes(pages: readonly string[], token: string, isOver: () => boolean): NodeStatus[] {
  return pages.map((page, at) => {
    const status: NodeStatus = { view: null, silentSince: null }
    const watch = async () => {
      while (!isOver()) {
        const startedAt = Date.now()
        status.view = await fetchClusterView(page, token)
        status.silentSince = status.view ? null : (status.silentSince ?? startedAt)
        names[at] = status.view?.node ?? names[at] ?? `n${at + 1}`
        await pause()
      }
    }
    void watch()
    return status
  })
}

const pause = () => new Promise(resolve => setTimeout(resolve, POLL_INTERVAL_MS))

/** Returns the leader of each shard. If several nodes claim a shard, the highest epoch wins. */
function leadersOf(views: readonly ClusterView[]): Map<string, string> {
  const newest = new Map<string, { node: string; epoch: number }>()
  for (const { node, shards } of views) {
    for (const { shard, epoch, serving } of shards) {
      if (serving && epoch > (newest.get(shard)?.epoch ?? -1)) newest.set(shard, { node, epoch })
    }
  }
  return new Map([...newest].map(([shard, { node }]) => [shard, node]))
}

test.skipIf(!process.env.MEASURE)(
  'the page shows failed nodes and new leaders within 2 s of any fault',
  async () => {
    const { pages, token } = await startChaos()
    const { page } = await openPage(await browser.newContext({ locale: 'en-GB' }))
    await openCluster(page, pages[0] ?? '', token)
    const [leaders, silent] = [new MismatchTracker(), new MismatchTracker()]
    const isOver = () => logLines.some(line => line.includes('all serve again')) || chaos?.exitCode !== null
    const shownDownAt = new Map<string, number>()
    const nodes = watchNodes(pages, token, isOver)
    while (!isOver()) {
      const startedAt = Date.now()
      const shown = await readPageState(page)
      lastState = shown
      nodes.forEach(({ silentSince }, at) => {
        const name = names[at] ?? ''
        if (!shown.up.includes(name)) shownDownAt.set(name, startedAt)
        const since = Math.max(silentSince ?? 0, shownDownAt.get(name) ?? 0)
        silent.record(name, silentSince !== null && shown.up.includes(name), since, `${name} does not respond`)
      })
      for (const fault of faults.filter(fault => fault.seen_ms === undefined && isShown(fault, shown))) {
        fault.seen_ms = Date.now() - fault.at
      }
      const real = leadersOf(nodes.flatMap(({ view }) => view ?? []))
      for (const [shard, leader] of Object.entries(shown.leaders)) {
        const actual = real.get(shard)
        // During an election, there is no leader to compare with.
        const isWrong = Boolean(leader && actual && actual !== leader)
        leaders.record(shard, isWrong, startedAt, `${shard}: ${leader} is shown, but the leader is ${actual}`)
      }
      await pause()
    }
    console.log(`${faults.length} faults; a wrong leader for ${leaders.longest_ms} ms at most (${leaders.description})`)
    console.log(`an unresponsive node was shown as up for ${silent.longest_ms} ms at most (${silent.description})`)
    const late = faults.filter(isNoticeable).filter(fault => (fault.seen_ms ?? Infinity) > SEEN_WITHIN_MS)
    for (const fault of faults)
      console.log(
        `${isNoticeable(fault) ? `${fault.seen_ms} ms` : 'not noticeable'} (${fault.clients} clients): ${fault.line}`,
      )
    expect(faults.length).toBeGreaterThan(2 * MINUTES)
    // The page must recover without a reload, even if the node that served it was killed.
    await until(
      'the page shows the whole cluster',
      20_000,
      async () => (await readPageState(page)).up.length === pages.length,
    )
    expect(leaders.longest_ms).toBeLessThan(SEEN_WITHIN_MS)
    expect(silent.longest_ms).toBeLessThan(SEEN_WITHIN_MS)
    expect(late.map(fault => fault.line)).toEqual([])
  },
  (MINUTES + 8) * 60_000,
)
