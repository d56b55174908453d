// Imports, lists, searches and exports many customers on a real node.
// MEASURE=1 uses 100,000 customers, or MEASURE_COUNT, and prints the times.

import { readFileSync } from 'node:fs'
import type { Page } from 'playwright-core'
import { expect, test } from 'vitest'
import { SHARDED } from './cluster.ts'
import { TestSite } from './test-site.ts'

const { MEASURE, MEASURE_COUNT = 100_000 } = process.env
/** The small size still takes several requests to import and to export. */
const COUNT = MEASURE ? Number(MEASURE_COUNT) : 600
const WITHIN_MS = MEASURE ? 1_800_000 : 120_000

/** Returns the progress texts shown during `action`. Prints its duration and the longest task that blocked the page. */
async function measure(page: Page, what: string, action: () => Promise<unknown>): Promise<string[]> {
  const watcher = await page.evaluateHandle(() => {
    const progress = new Set<string>()
    let longest = 0
    const tasks = new PerformanceObserver(list => {
      longest = Math.max(longest, ...list.getEntries().map(({ duration }) => duration))
    })
    const changes = new MutationObserver(() => {
      const text = document.querySelector('.transfer-progress')?.textContent
      if (text) progress.add(text)
    })
    tasks.observe({ type: 'longtask' })
    changes.observe(document.body, { subtree: true, childList: true, characterData: true })
    return () => {
      for (const observer of [tasks, changes]) observer.disconnect()
      return { longest, progress: [...progress] }
    }
  })
  const started = performance.now()
  await action()
  const elapsed = performance.now() - started
  const { longest, progress } = await watcher.evaluate(stop => stop())
  if (MEASURE) console.log(`${what}: ${elapsed.toFixed()} ms, longest task ${longest || 'under 50'} ms`)
  return progress
}

test(
  'many customers are imported, listed, found and exported, with progress shown',
  async ({ onTestFinished }) => {
    const site = new TestSite()
    onTestFinished(() => site.stop())
    await site.start(1, SHARDED)
    site.proxy.servesDist = true
    const page = await site.logIn('/desk/console/#customers')
    page.setDefaultTimeout(WITHIN_MS)
    const button = (name: string | RegExp) => page.getByRole('button', { name })
    const text = (shown: string) => page.getByText(shown).first().waitFor()
    const count = COUNT.toLocaleString('en')
    const rows = Array.from({ length: COUNT }, (_, at) => `Buyer ${at},buyer${at}@home.example,+1 202 ${1e6 + at}`)
    const file = { name: 'list.csv', mimeType: 'text/csv', buffer: Buffer.from(`Name,Email,Phone\n${rows.join('\n')}`) }

    await button('Import').click()
    const input = page.getByLabel('Choose a CSV file')
    await measure(page, 'preview', () => Promise.all([input.setInputFiles(file), text(`${count} rows are ready`)]))
    const imported = () => Promise.all([button(/^Import \d/).click(), text(`Imported ${count}`)])
    expect(await measure(page, 'import', imported)).toContain(`Processed 500 of ${count} rows.`)
    await measure(page, 'first page', () => Promise.all([button('Done').click(), text('Showing 1–50')]))
    await measure(page, 'next page', () => Promise.all([button('Next').click(), text('Showing 51–100')]))
    const search = (query: string, shown: string) => Promise.all([page.getByRole('searchbox').fill(query), text(shown)])
    await measure(page, 'search for the oldest customer', () => search('buyer0@', 'buyer0@home.example'))
    await measure(page, 'search without a match', () => search('nobody', 'No results'))
    await search('', 'Showing 1–50')
    const download = page.waitForEvent('download')
    const exported = () => Promise.all([button('Export').click(), download])
    expect((await measure(page, 'export', exported)).length).toBeGreaterThan(2)
    expect(readFileSync(await (await download).path(), 'utf8').match(/^Buyer/gm)).toHaveLength(COUNT)
  },
  WITHIN_MS,
)
