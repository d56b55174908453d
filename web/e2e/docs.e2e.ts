// The API reference on the admin listener of a real node.
import type { Browser, Page } from 'playwright-core'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { launch, openPage } from './browser.ts'
import { Cluster } from './cluster.ts'

let cluster: Cluster
let browser: Browser
beforeAll(async () => {
  cluster = await Cluster.start(1)
  browser = await launch()
})
afterAll(async () => {
  await browser?.close()
  await cluster?.stop()
})

async function openDocs(): Promise<{ page: Page; errors: string[] }> {
  const opened = await openPage(await browser.newContext({ locale: 'en-US' }))
  await opened.page.goto(`http://127.0.0.1:${cluster.nodes[0]?.admin}/docs/`)
  await opened.page.getByText('/admin/v1/me', { exact: true }).click()
  return opened
}

async function sendRequest(page: Page): Promise<string | null> {
  await page.locator('.api-try button[type=submit]').click()
  return page.locator('output b').textContent()
}

test('a request without a token shows the 401', async () => {
  const { page } = await openDocs()
  expect(await sendRequest(page)).toBe('401')
})

test('a request uses the token in the field, which is not stored', async () => {
  const output = cluster.admin('api-tokens', 'create', '--name', 'docs', '--role', 'viewer')
  const { page, errors } = await openDocs()
  await page.getByLabel('API token').fill(/admin\.\S+/.exec(output)?.[0] ?? '')
  expect(await sendRequest(page)).toBe('200')
  await expect.poll(() => page.locator('output pre').textContent()).toContain('"viewer"')
  expect(await page.evaluate(() => localStorage.length + sessionStorage.length)).toBe(0)
  expect(errors).toEqual([])
})
