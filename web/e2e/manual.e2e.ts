// The manual on both listeners of a real node.
import type { Browser } from 'playwright-core'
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

test.each([
  ['client', 'port'],
  ['admin', 'admin'],
] as const)('a reader navigates and searches on the %s listener', async (_, port) => {
  const { page, errors } = await openPage(await browser.newContext())
  const manual = `http://127.0.0.1:${cluster.nodes[0]?.[port]}/manual`
  const openFirstResult = async (query: string) => {
    await page.getByRole('searchbox').fill(query)
    await page.locator('#Results a').first().click()
  }
  await page.goto(manual)
  await page.getByRole('navigation').getByText('Work with customers').click()
  await page.getByRole('navigation').getByRole('link', { name: 'Team lead guide' }).click()
  await page.waitForURL(`${manual}/guides/team-lead.html`)

  await openFirstResult('block a visitor')
  await page.getByRole('heading', { name: 'Block a visitor' }).waitFor()
  expect(page.url()).toBe(`${manual}/guides/team-lead.html#block-a-visitor`)

  await page.getByRole('banner').getByRole('link', { name: '简体中文' }).click()
  await page.waitForURL(`${manual}/zh-CN/index.html`)
  await openFirstResult('快捷键')
  await page.waitForURL(url => url.pathname === '/manual/zh-CN/agent.html')
  await expect.poll(() => page.locator(':target').textContent()).toContain('快捷键')
  expect(errors).toEqual([])
})
