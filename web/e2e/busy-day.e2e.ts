// Simulates a team's working day on three real nodes: visitors write, agents reply and close, and some agents keep
// their console open throughout. `DAY=1` runs 30 agents and 3,000 conversations, and checks the pages for memory leaks.
import type { Browser, Page } from 'playwright-core'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { TestAgent } from './agent.ts'
import { launch } from './browser.ts'
import { Cluster, until } from './cluster.ts'
import { ConsoleHarness } from './desk.ts'
import { TestProxy } from './proxy.ts'

const DAY = process.env.DAY
  ? { agents: 30, conversations: 3000, consoles: 4, concurrency: 12 }
  : { agents: 4, conversations: 60, consoles: 2, concurrency: 6 }
const ALL_CLOSED_WITHIN_MS = 60_000
/** All code has loaded after the first third of the day. From then on, a page's heap may grow by 10% plus this much. */
const GROWTH_BYTES_MAX = 4 << 20

let browser: Browser
let cluster: Cluster
let proxy: TestProxy
let harness: ConsoleHarness
const agents: TestAgent[] = []

beforeAll(async () => {
  cluster = await Cluster.start()
  const owner = await cluster.agent('fern', 'owner')
  proxy = await TestProxy.start('/desk/')
  proxy.nodes = cluster.nodes.map(({ port }) => port)
  harness = new ConsoleHarness(proxy, owner)
  await harness.api('PUT', 'teams/t1', { name: 'Returns', shares: true })
  const nodes = cluster.nodes.map(({ port }) => `http://127.0.0.1:${port}/`)
  for (let number = 1; number <= DAY.agents; number++) {
    const token = await cluster.agent(`agent-${number}`)
    await harness.api('PUT', `seats/a${number + 1}`, { capacity: 20, teams: ['t1'] })
    agents.push(new TestAgent(nodes, token))
  }
  browser = await launch()
}, 300_000)

afterAll(async () => {
  for (const agent of agents) agent.stop()
  await browser?.close()
  proxy?.stop()
  await cluster?.stop()
})

/** Answers each visitor once and closes, until the day is over. */
async function work(agent: TestAgent, day: { isOver: boolean }) {
  const done = new Set<string>()
  while (!day.isOver) {
    const question = agent.received.find(({ kind, from, session }) => {
      return kind === 'message' && from?.kind === 'visitor' && !done.has(session)
    })
    if (!question) {
      await new Promise(resolve => setTimeout(resolve, 20))
      continue
    }
    done.add(question.session)
    await agent.post('events', { text: `About "${question.text}": done.` }, question.session)
    await agent.post('close', {}, question.session)
  }
}

async function heapBytes(page: Page): Promise<number> {
  const devtools = await page.context().newCDPSession(page)
  await devtools.send('HeapProfiler.collectGarbage')
  const { usedSize } = await devtools.send('Runtime.getHeapUsage')
  await devtools.detach()
  return usedSize
}

test(
  'consoles stay in sync without errors or leaks for a whole day',
  async () => {
    const opened: { page: Page; errors: string[] }[] = []
    for (let number = 1; number <= DAY.consoles; number++) opened.push(await harness.logIn(browser, `agent-${number}`))
    const day = { isOver: false }
    const working = agents.map(agent => work(agent, day))
    const heaps: number[][] = []
    for (let third = 0; third < 3; third++) {
      for (let created = 0; created < DAY.conversations / 3; created += DAY.concurrency) {
        const visitors = Array.from({ length: DAY.concurrency }, (_, at) => `Question ${third}.${created + at}`)
        await Promise.all(visitors.map(text => harness.visitorWrites(text, 't1')))
      }
      await until('every conversation is closed', ALL_CLOSED_WITHIN_MS, async () => {
        const { open, waiting } = await harness.api<{ open: number; waiting: number }>('GET', 'inbox/counts')
        return open + waiting === 0
      })
      heaps.push(await Promise.all(opened.map(({ page }) => heapBytes(page))))
    }
    day.isOver = true
    await Promise.all(working)
    for (const { page, errors } of opened) {
      await harness.expectInSync(page)
      expect(errors).toEqual([])
    }
    console.log(
      `heaps in MB: ${heaps.map(third => third.map(bytes => (bytes / 2 ** 20).toFixed(1)).join(' ')).join(' | ')}`,
    )
    if (!process.env.DAY) return
    const [morning = [], , evening = []] = heaps
    evening.forEach((bytes, at) => {
      expect(bytes).toBeLessThan((morning[at] ?? 0) * 1.1 + GROWTH_BYTES_MAX)
    })
  },
  process.env.DAY ? 1_800_000 : 240_000,
)
