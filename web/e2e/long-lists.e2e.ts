// Measures the console with 10,000 queued conversations on three real nodes. Timings are meaningless on a busy machine,
// so this runs only with MEASURE=1.
import type { Browser, Page } from 'playwright-core'
import { afterAll, beforeAll, test } from 'vitest'
import { launch } from './browser.ts'
import { Cluster } from './cluster.ts'
import { ConsoleHarness } from './desk.ts'
import { TestProxy } from './proxy.ts'

const COUNT = Number(process.env.MEASURE_COUNT ?? 10_000)
const CONCURRENCY = 20

let browser: Browser
let cluster: Cluster
let proxy: TestProxy
let harness: ConsoleHarness

beforeAll(async () => {
  if (!process.env.MEASURE) return
  cluster = await Cluster.start()
  const token = await cluster.agent('fern', 'owner')
  proxy = await TestProxy.start('/desk/')
  proxy.nodes = cluster.nodes.map(({ port }) => port)
  harness = new ConsoleHarness(proxy, token)
  await harness.api('PUT', 'teams/t2', { name: 'Advice' })
  for (let created = 0; created < COUNT; created += CONCURRENCY)
    await Promise.all(
      Array.from({ length: CONCURRENCY }, (_, at) => harness.visitorWrites(`Question ${created + at}`, 't2')),
    )
  browser = await launch()
}, 1_800_000)

afterAll(async () => {
  await browser?.close()
  proxy?.stop()
  await cluster?.stop()
})

interface TraceEvent {
  name: string
  pid: number
  tid: number
  /** The task's CPU time in microseconds, which excludes other processes. */
  tdur?: number
  args: { name?: string }
}

/** Scrolls through the whole list, and returns the durations of the page's longest tasks in ms. */
async function scroll(page: Page): Promise<number[]> {
  await browser.startTracing(page, { categories: ['toplevel', '__metadata'] })
  await page.evaluate(async () => {
    const rows = document.querySelector('.rows') as HTMLElement
    for (let top = 0; top < rows.scrollHeight; top += 700) {
      rows.scrollTop = top
      await new Promise(resolve => requestAnimationFrame(() => setTimeout(resolve)))
    }
  })
  const { traceEvents } = JSON.parse((await browser.stopTracing()).toString()) as { traceEvents: TraceEvent[] }
  const main = traceEvents.filter(({ name, args }) => name === 'thread_name' && args.name === 'CrRendererMain')
  return traceEvents
    .filter(({ tdur, pid, tid }) => tdur && main.some(thread => thread.pid === pid && thread.tid === tid))
    .map(({ tdur = 0 }) => tdur / 1000)
    .sort((a, b) => b - a)
    .slice(0, 5)
}

/** Returns the median time from a click on a row until its conversation is shown, in ms. */
const open = (page: Page) =>
  page.evaluate(async () => {
    const times: number[] = []
    const firstMessage = () => document.querySelector('[role=log] .message .text')?.textContent
    for (let round = 0; round < 15; round++) {
      const row = document.querySelectorAll<HTMLElement>('.options .row')[round % 2 ? 9 : 11]
      const expected = row?.querySelector('.row-preview')?.textContent
      const startedAt = performance.now()
      row?.click()
      while (firstMessage() !== expected) await new Promise(resolve => requestAnimationFrame(resolve))
      times.push(performance.now() - startedAt)
      await new Promise(resolve => setTimeout(resolve, 200))
    }
    return times.sort((a, b) => a - b)[7] ?? 0
  })

/** Returns the median API latency for the first 50 rows, in ms. */
async function firstPageLatency(): Promise<number> {
  const times: number[] = []
  for (let round = 0; round < 31; round++) {
    const startedAt = performance.now()
    await harness.api('GET', 'inbox?state=waiting&sort=wait&limit=50')
    times.push(performance.now() - startedAt)
  }
  return times.sort((a, b) => a - b)[15] ?? 0
}

test.runIf(process.env.MEASURE)(
  'measures a list of 10,000 conversations on real nodes',
  async () => {
    console.log(`the API returns 50 rows of ${COUNT} after ${(await firstPageLatency()).toFixed(1)} ms`)
    const { page } = await harness.logIn(browser, 'fern')
    const startedAt = Date.now()
    await page.getByRole('navigation', { name: 'Views' }).getByRole('button', { name: 'Queue' }).click()
    await page.locator('.options .row').first().waitFor()
    console.log(`first rows after ${Date.now() - startedAt} ms`)
    for (let round = 0; round < 2; round++) {
      const tasks = await scroll(page)
      console.log(`the longest tasks while scrolling: ${tasks.map(ms => ms.toFixed()).join(', ')} ms`)
      console.log(`a conversation opens after ${(await open(page)).toFixed()} ms`)
    }
  },
  1_800_000,
)
