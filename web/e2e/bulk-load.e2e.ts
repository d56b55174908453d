// Measures bulk actions on 1,000 conversations on a real node. Timings are meaningless on a busy machine, so this runs
// only with MEASURE=1.

import type { Page } from 'playwright-core'
import { afterAll, expect, test } from 'vitest'
import type { InboxPage } from '../api/types.ts'
import { SHARDED } from './cluster.ts'
import { writeAsVisitor } from './desk.ts'
import { TestSite } from './test-site.ts'

const COUNT = 1000
const CONCURRENCY = 20
const DONE_WITHIN_MS = 180_000

const site = new TestSite()
afterAll(() => site.stop())

/** Runs a step, and prints its duration and the page's tasks above 50 ms. */
async function measure(page: Page, name: string, step: () => Promise<void>) {
  const tasks = await page.evaluateHandle(() => {
    const durations: number[] = []
    const observer = new PerformanceObserver(list => durations.push(...list.getEntries().map(task => task.duration)))
    observer.observe({ type: 'longtask' })
    return durations
  })
  const start = Date.now()
  await step()
  const [took_ms, long] = [Date.now() - start, await tasks.jsonValue()]
  console.log(`${name}: ${took_ms} ms, ${long.length} tasks above 50 ms, the longest ${Math.max(0, ...long)} ms`)
}

/** Prints when the progress bar passes each quarter. Equal intervals mean that the cost is linear. */
async function followProgress(page: Page) {
  const start = Date.now()
  for (const done of [COUNT / 4, COUNT / 2, (3 * COUNT) / 4]) {
    const hasPassed = (count: number) => (document.querySelector('progress')?.value ?? 0) >= count
    await page.waitForFunction(hasPassed, done, { timeout: DONE_WITHIN_MS })
    console.log(`${done} done after ${Date.now() - start} ms`)
  }
}

test.runIf(process.env.MEASURE)(
  'measures selecting, labeling and resolving 1,000 conversations',
  async () => {
    await site.start(1, SHARDED)
    site.proxy.servesDist = true
    await site.api('PUT', 'teams/t2', { name: 'Advice' })
    for (let created = 0; created < COUNT; created += CONCURRENCY) {
      await Promise.all(
        Array.from({ length: CONCURRENCY }, (_, at) => writeAsVisitor(site.base, `Spam ${created + at}`, 't2')),
      )
    }
    const page = await site.logIn('/desk/console/#waiting')
    const see = (text: string) => page.getByText(text).waitFor({ timeout: DONE_WITHIN_MS })
    const actions = page.getByRole('region', { name: 'Bulk actions' })
    await page.locator('.options .check').first().click()
    await measure(page, 'select all', async () => {
      await actions.getByRole('button', { name: 'Select all' }).click()
      await see('1,000 selected')
    })
    await actions.getByRole('button', { name: 'Label' }).click()
    await page.getByRole('combobox').fill('spam')
    await measure(page, 'label', async () => {
      await page.keyboard.press('Enter')
      await followProgress(page)
      await see('1,000 updated')
    })
    await actions.getByRole('button', { name: 'Resolve' }).click()
    await measure(page, 'resolve', async () => {
      await page.getByRole('dialog').getByRole('button', { name: 'Resolve' }).click()
      await followProgress(page)
      await see('1,000 resolved')
    })
    await expect.poll(async () => (await site.api<InboxPage>('GET', 'inbox?state=waiting')).total).toBe(0)
  },
  600_000,
)
