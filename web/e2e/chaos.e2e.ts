// What operators see in a browser while `make chaos` breaks the cluster under talking people. It takes minutes and needs root:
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
/** Whoever is down is shown, and a leader that has changed is corrected, this soon. */
const SEEN_WITHIN_MS = 2000
/** With fewer clients, a node cannot tell that they are cut off. */
const CLIENTS_MIN = 5
const ANSWERS_WITHIN_MS = 1000
const LOOK_EVERY_MS = 100

interface ClusterView {
  node: string
  shards: { shard: string; epoch: number; serving: boolean }[]
}

/** What the page has shown wrongly, and since when. */
class Wrong {
  longest_ms = 0
  what = ''
  readonly #since = new Map<string, number>()

  see(key: string, isWrong: boolean, since: number, what: string) {
    if (!isWrong) {
      this.#since.delete(key)
      return
    }
    const begun = this.#since.get(key) ?? since
    this.#since.set(key, begun)
    const lasts_ms = Date.now() - begun
    if (lasts_ms <= this.longest_ms) return
    const fault = findLast(said, line => / #\d+ /.test(line))?.trim()
    ;[this.longest_ms, this.what] = [lasts_ms, `${what}, after ${fault}`]
  }
}

/** A fault of the run, as its line on standard error tells it: `#7 clock-jump [2] 10000 ms off, for 9120 ms`. */
interface Fault {
  line: string
  kind: string
  /** The nodes that it hits. */
  nodes: string[]
  at: number
  /** How many clients these nodes had. */
  clients: number
  seen_ms?: number
}

/** What the page says of the cluster. */
interface Said {
  /** `good`, `warn` or `bad`. */
  tone: string
  /** The nodes that it calls up. */
  up: string[]
  down: string[]
  drained: string[]
  warnings: string[]
  /** Who leads each shard. */
  leaders: Leaders
  /** How many clients each node has. */
  clients: Record<string, number>
}

/** The figure in a fault's line that this expression finds. */
const size = (line: string, expression: RegExp): number => Math.abs(Number(expression.exec(line)?.[1] ?? 0))

/** The number of the fault, e.g. `#7`. */
const idOf = (line: string): string => /#\d+/.exec(line)?.[0] ?? line

/** Whether people would notice the fault: nodes warn of differences, not of everything that can be measured. */
function isFelt({ kind, line, clients }: Fault): boolean {
  // Most damage is in what the other replicas have, too: the node is back before anybody could look.
  if (kind === 'corrupt')
    return !said.some(each => each.includes('came back by itself') && each.includes(`${idOf(line)} `))
  if (kind.startsWith('clock-')) return size(line, /(-?\d+) ms off/) > 2000
  if (kind === 'fsync-slow') return size(line, /takes (\d+) ms/) >= 200
  if (kind === 'delay') return size(line, /(\d+) to \d+ ms/) > 80
  if (kind === 'loss') return size(line, /(\d+) %/) >= 5
  if (kind === 'clients-cut') return clients >= CLIENTS_MIN && size(line, /for (\d+) ms/) > SEEN_WITHIN_MS
  // The cluster takes its time for these orders. What comes of them is compared all the time: who leads, and who answers.
  return !['join', 'transfer', 'restart'].includes(kind)
}

function isShown({ kind, nodes }: Fault, { tone, up, down, drained, warnings }: Said): boolean {
  // A node that is down has no other fault that counts.
  if (nodes.length > 0 && nodes.every(node => down.includes(node))) return true
  const named = (text: RegExp) => warnings.some(each => text.test(each) && nodes.some(node => each.includes(node)))
  if (kind.startsWith('clock-')) return named(/clock/)
  if (kind === 'fsync-slow') return named(/disk/)
  if (['delay', 'loss'].includes(kind)) return named(/network|packet loss/i)
  if (kind === 'clients-cut') return named(/clients/)
  if (kind === 'drain') return nodes.some(node => drained.includes(node))
  if (kind === 'joined') return nodes.some(node => up.includes(node))
  if (kind === 'disk-full' && named(/disk/)) return true
  if (kind === 'flapping' && named(/network|packet loss/i)) return true
  return tone === 'bad' || nodes.some(node => down.includes(node)) || named(/can't reach/)
}

const whatItSays = async (page: Page): Promise<Said> => {
  const leaders = await shownLeaders(page)
  const says = await page.evaluate(() => {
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
          Number(node.querySelector('.main-figures dd')?.textContent) || 0,
        ]),
      ),
    }
  })
  return { ...says, leaders }
}

let browser: Browser
let chaos: ChildProcess | undefined
const out = mkdtempSync(join(tmpdir(), 'everdesk-chaos-'))
const said: string[] = []
const faults: Fault[] = []
let last: Said | undefined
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

function note(line: string, kind: string, nodes: string[]) {
  const clients = nodes.reduce((sum, node) => sum + (last?.clients[node] ?? 0), 0)
  faults.push({ line: line.trim(), kind, nodes, at: Date.now(), clients })
}

function hear(line: string) {
  said.push(line)
  const newcomer = /joined as (n\d+)/.exec(line)?.[1]
  if (newcomer) note(line, 'joined', [newcomer])
  const [, kind, machines] = / #\d+ (\S+) \[([\d, ]*)\]/.exec(line) ?? []
  if (!kind || machines === undefined) return
  const nodes = machines.split(', ').map(machine => names[Number(machine) - 1] ?? `n${machine}`)
  note(line, kind, nodes)
}

/** Starts the run; answers the pages of its nodes and the token for them, once the cluster is founded. */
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
  if (chaos.stderr) createInterface(chaos.stderr).on('line', hear)
  const line = await until('the cluster is founded', 120_000, () => said.find(line => line.includes('watch it at')))
  return { pages: line.match(/http:\S+/g) ?? [], token: line.split(' ').at(-1) ?? '' }
}

const cluster = (page: string, token: string): Promise<ClusterView | null> =>
  fetch(new URL('/admin/v1/cluster', page), {
    headers: { Authorization: `Bearer ${token}` },
    signal: AbortSignal.timeout(ANSWERS_WITHIN_MS),
  })
    .then(answer => (answer.ok ? (answer.json() as Promise<ClusterView>) : null))
    .catch(() => null)

/** What a node says itself. */
interface Watched {
  view: ClusterView | null
  /** Since when it has not answered. */
  silentSince: number | null
}

/** Asks each node again and again. One that hangs holds up nobody else. */
function watchNodes(pages: readonly string[], token: string, isOver: () => boolean): Watched[] {
  return pages.map((page, at) => {
    const watched: Watched = { view: null, silentSince: null }
    const watch = async () => {
      while (!isOver()) {
        const begun = Date.now()
        watched.view = await cluster(page, token)
        watched.silentSince = watched.view ? null : (watched.silentSince ?? begun)
        names[at] = watched.view?.node ?? names[at] ?? `n${at + 1}`
        await pause()
      }
    }
    void watch()
    return watched
  })
}

const pause = () => new Promise(resolve => setTimeout(resolve, LOOK_EVERY_MS))

/** Who serves each shard: of several who say so, the one with the newest term. */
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
  'the page shows who is down and who leads within two seconds, whatever breaks',
  async () => {
    const { pages, token } = await startChaos()
    const { page } = await openPage(await browser.newContext({ locale: 'en-GB' }))
    await openCluster(page, pages[0] ?? '', token)
    const [leaders, silent] = [new Wrong(), new Wrong()]
    const isOver = () => said.some(line => line.includes('all serve again')) || chaos?.exitCode !== null
    const calledDownAt = new Map<string, number>()
    const nodes = watchNodes(pages, token, isOver)
    while (!isOver()) {
      const begun = Date.now()
      const says = await whatItSays(page)
      last = says
      nodes.forEach(({ silentSince }, at) => {
        const name = names[at] ?? ''
        if (!says.up.includes(name)) calledDownAt.set(name, begun)
        const since = Math.max(silentSince ?? 0, calledDownAt.get(name) ?? 0)
        silent.see(name, silentSince !== null && says.up.includes(name), since, `${name} does not answer`)
      })
      for (const fault of faults.filter(fault => fault.seen_ms === undefined && isShown(fault, says))) {
        fault.seen_ms = Date.now() - fault.at
      }
      const real = leadersOf(nodes.flatMap(({ view }) => view ?? []))
      for (const [shard, leader] of Object.entries(says.leaders)) {
        const now = real.get(shard)
        // Between two leaders there is nobody whom the page could name.
        const isWrong = Boolean(leader && now && now !== leader)
        leaders.see(shard, isWrong, begun, `${shard}: ${leader}, which is led by ${now}`)
      }
      await pause()
    }
    console.log(`${faults.length} faults; a wrong leader for ${leaders.longest_ms} ms at most (${leaders.what})`)
    console.log(`a node that did not answer was called up for ${silent.longest_ms} ms at most (${silent.what})`)
    const late = faults.filter(isFelt).filter(fault => (fault.seen_ms ?? Infinity) > SEEN_WITHIN_MS)
    for (const fault of faults)
      console.log(`${isFelt(fault) ? `${fault.seen_ms} ms` : 'not felt'} (${fault.clients} clients): ${fault.line}`)
    expect(faults.length).toBeGreaterThan(2 * MINUTES)
    // It has recovered by itself, also from the death of the node that served it.
    await until(
      'the page shows the whole cluster',
      20_000,
      async () => (await whatItSays(page)).up.length === pages.length,
    )
    expect(leaders.longest_ms).toBeLessThan(SEEN_WITHIN_MS)
    expect(silent.longest_ms).toBeLessThan(SEEN_WITHIN_MS)
    expect(late.map(fault => fault.line)).toEqual([])
  },
  (MINUTES + 8) * 60_000,
)
