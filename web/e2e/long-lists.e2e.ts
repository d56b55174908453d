// A site with 10,000 conversations that wait, on three real nodes. Times say nothing on a busy machine: MEASURE=1 prints them.
import type { Browser, Page } from 'playwright-core'
import { afterAll, beforeAll, test } from 'vitest'
import { launch } from './browser.ts'
import { Cluster } from './cluster.ts'
import { Desks } from './desk.ts'
import { Front } from './front.ts'

const COUNT = Number(process.env.MEASURE_COUNT ?? 10_000)
const AT_ONCE = 20

let browser: Browser
let cluster: Cluster
let front: Front
let desks: Desks

beforeAll(async () => {
  if (!process.env.MEASURE) return
  cluster = await Cluster.start()
  const token = await cluster.agent('fern', 'owner')
  front = await Front.start('/desk/')
  front.nodes = cluster.nodes.map(({ port }) => port)
  desks = new Desks(front, token)
  await desks.ask('PUT', 'teams/t2', { name: 'Advice' })
  for (let made = 0; made < COUNT; made += AT_ONCE)
    await Promise.all(Array.from({ length: AT_ONCE }, (_, at) => desks.visitorWrites(`Question ${made + at}`, 't2')))
  browser = await launch()
}, 1_800_000)

afterAll(async () => {
  await browser?.close()
  front?.stop()
  await cluster?.stop()
})

interface TraceEvent {
  name: string
  pid: number
  tid: number
  /** Time that the processor spent on it, in microseconds: other programs do not count. */
  tdur?: number
  args: { name?: string }
}

/** The longest tasks of the page while the whole list is scrolled, in ms. */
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

/** The usual time from a click on a row to its conversation, in ms. */
const open = (page: Page) =>
  page.evaluate(async () => {
    const times: number[] = []
    const said = () => document.querySelector('[role=log] .said .text')?.textContent
    for (let turn = 0; turn < 15; turn++) {
      const row = document.querySelectorAll<HTMLElement>('.options .row')[turn % 2 ? 9 : 11]
      const wanted = row?.querySelector('.words')?.textContent
      const begun = performance.now()
      row?.click()
      while (said() !== wanted) await new Promise(resolve => requestAnimationFrame(resolve))
      times.push(performance.now() - begun)
      await new Promise(resolve => setTimeout(resolve, 200))
    }
    return times.sort((a, b) => a - b)[7] ?? 0
  })

/** The usual time of the API for the first 50 lines, in ms. */
async function firstLines(): Promise<number> {
  const times: number[] = []
  for (let turn = 0; turn < 31; turn++) {
    const begun = performance.now()
    await desks.ask('GET', 'inbox?state=waiting&sort=wait&limit=50')
    times.push(performance.now() - begun)
  }
  return times.sort((a, b) => a - b)[15] ?? 0
}

test.runIf(process.env.MEASURE)(
  'measures a list of 10,000 conversations on real nodes',
  async () => {
    console.log(`the API answers 50 lines of ${COUNT} after ${(await firstLines()).toFixed(1)} ms`)
    const { page } = await desks.logIn(browser, 'fern')
    const begun = Date.now()
    await page.getByRole('navigation', { name: 'Views' }).getByRole('button', { name: 'Queue' }).click()
    await page.locator('.options .row').first().waitFor()
    console.log(`first rows after ${Date.now() - begun} ms`)
    for (let turn = 0; turn < 2; turn++) {
      const tasks = await scroll(page)
      console.log(`the longest tasks while scrolling: ${tasks.map(ms => ms.toFixed()).join(', ')} ms`)
      console.log(`a conversation opens after ${(await open(page)).toFixed()} ms`)
    }
  },
  1_800_000,
)
