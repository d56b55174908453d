// A day of a whole team in fast motion, on three real nodes: visitors write, agents answer and close, and some of them have their
// console open all day. `DAY=1` is a long one, with 30 agents and 3,000 conversations; its pages must not grow.
import type { Browser, Page } from 'playwright-core'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { AgentAtWork } from './agent.ts'
import { launch } from './browser.ts'
import { Cluster, until } from './cluster.ts'
import { Desks } from './desk.ts'
import { Front } from './front.ts'

const DAY = process.env.DAY
  ? { agents: 30, conversations: 3000, consoles: 4, atOnce: 12 }
  : { agents: 4, conversations: 60, consoles: 2, atOnce: 6 }
const ALL_CLOSED_WITHIN_MS = 60_000
/** Behind the first third of the day everything is loaded. Then a page may grow by a tenth and this much. */
const GROWTH_BYTES_MAX = 4 << 20

let browser: Browser
let cluster: Cluster
let front: Front
let desks: Desks
const agents: AgentAtWork[] = []

beforeAll(async () => {
  cluster = await Cluster.start()
  const owner = await cluster.agent('fern', 'owner')
  front = await Front.start('/desk/')
  front.nodes = cluster.nodes.map(({ port }) => port)
  desks = new Desks(front, owner)
  await desks.ask('PUT', 'teams/t1', { name: 'Returns', shares: true })
  const nodes = cluster.nodes.map(({ port }) => `http://127.0.0.1:${port}/`)
  for (let number = 1; number <= DAY.agents; number++) {
    const token = await cluster.agent(`agent-${number}`)
    await desks.ask('PUT', `seats/a${number + 1}`, { capacity: 20, teams: ['t1'] })
    agents.push(new AgentAtWork(nodes, token))
  }
  browser = await launch()
}, 300_000)

afterAll(async () => {
  for (const agent of agents) agent.stop()
  await browser?.close()
  front?.stop()
  await cluster?.stop()
})

/** Answers each visitor once and closes, until the day is over. */
async function work(agent: AgentAtWork, day: { isOver: boolean }) {
  const done = new Set<string>()
  while (!day.isOver) {
    const asked = agent.heard.find(({ kind, from, session }) => {
      return kind === 'message' && from?.kind === 'visitor' && !done.has(session)
    })
    if (!asked) {
      await new Promise(resolve => setTimeout(resolve, 20))
      continue
    }
    done.add(asked.session)
    await agent.do('events', { text: `About "${asked.text}": done.` }, asked.session)
    await agent.do('close', {}, asked.session)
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
  'a whole day leaves consoles true, quiet and small',
  async () => {
    const opened: { page: Page; errors: string[] }[] = []
    for (let number = 1; number <= DAY.consoles; number++) opened.push(await desks.logIn(browser, `agent-${number}`))
    const day = { isOver: false }
    const working = agents.map(agent => work(agent, day))
    const heaps: number[][] = []
    for (let third = 0; third < 3; third++) {
      for (let made = 0; made < DAY.conversations / 3; made += DAY.atOnce) {
        const visitors = Array.from({ length: DAY.atOnce }, (_, at) => `Question ${third}.${made + at}`)
        await Promise.all(visitors.map(text => desks.visitorWrites(text, 't1')))
      }
      await until('every conversation is closed', ALL_CLOSED_WITHIN_MS, async () => {
        const { open, waiting } = await desks.ask<{ open: number; waiting: number }>('GET', 'inbox/counts')
        return open + waiting === 0
      })
      heaps.push(await Promise.all(opened.map(({ page }) => heapBytes(page))))
    }
    day.isOver = true
    await Promise.all(working)
    for (const { page, errors } of opened) {
      await desks.expectTrue(page)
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
