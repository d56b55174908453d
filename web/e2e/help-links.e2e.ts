// The pages' help links open the manual that a real node serves.
import type { Page } from 'playwright-core'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { brokenHelpLinks } from './help-targets.ts'
import { TestSite } from './test-site.ts'

const site = new TestSite()
beforeAll(() => site.start())
afterAll(() => site.stop())

async function openHelp(page: Page, name: string): Promise<Page> {
  const [manual] = await Promise.all([
    page.context().waitForEvent('page'),
    page.getByRole('link', { name, exact: true }).click(),
  ])
  await manual.waitForURL(/\/manual\//)
  return manual
}

test('a node serves the page and the anchor of every help link', async () => {
  const adminBase = `http://127.0.0.1:${site.cluster.nodes[0]?.admin}/`
  expect(await brokenHelpLinks(site.base, adminBase)).toEqual([])
})

test.each([
  ['en', 'Help', 'guides/team-lead.html#create-a-team', 'Create a team'],
  ['zh-CN', '帮助', 'zh-CN/team-lead.html#创建团队', '创建团队'],
])('an admin page opens its section in a new tab, under a subpath (%s)', async (language, name, path, heading) => {
  const page = await site.logIn('/desk/admin/')
  await page.goto(`${site.base}admin/?lang=${language}#teams`)
  const manual = await openHelp(page, name)
  expect(decodeURI(manual.url())).toBe(`${site.base}manual/${path}`)
  await expect.poll(() => manual.locator(':target').textContent()).toContain(heading)
})
