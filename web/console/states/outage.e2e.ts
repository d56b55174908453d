// Tests what the console shows while one shard has no leader.
import type { Page } from 'playwright-core'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { Screens } from '../../e2e/screens.ts'
import type { FakeSite } from '../testing/fake-site.ts'

/** The states page exposes its site to scripts that run in the browser. */
declare const site: FakeSite

let screens: Screens
beforeAll(async () => {
  screens = await Screens.start('console/states.html')
})
afterAll(() => screens?.stop())

async function show(state: string): Promise<Page> {
  const { page } = await screens.window({ viewport: { width: 1280, height: 720 } })
  await screens.show(page, { state })
  return page
}
const notice = (page: Page, hasText: string) => page.getByRole('status').filter({ hasText })
const endOutage = (page: Page) =>
  page.evaluate(() => {
    site.unavailableSessions = []
  })

it('the inbox warns of an outage, hides its empty state and recovers', async () => {
  const page = await show('outage')
  const warning = notice(page, 'Some conversations are temporarily unavailable')
  await warning.waitFor()
  await page.getByRole('button', { name: 'All open At least 15.' }).getByText('15+').waitFor()
  await page.getByRole('button', { name: 'Snoozed' }).click()
  await page.getByRole('heading', { name: 'Snoozed', exact: true }).waitFor()
  await warning.waitFor()
  expect(await page.getByText('No snoozed conversations').count()).toBe(0)
  await endOutage(page)
  await page.getByText('No snoozed conversations').waitFor()
  expect(await warning.count()).toBe(0)
  await page.getByRole('button', { name: 'All open 17' }).waitFor()
})

it('the palette reports an incomplete search, and finds the hits on a retry', async () => {
  const page = await show('outage')
  await page.keyboard.press('Control+k')
  await page.getByRole('combobox').fill('Norway')
  await notice(page, 'Some results are temporarily missing').waitFor()
  await endOutage(page)
  await page.getByRole('button', { name: 'Try again' }).click()
  await page.getByRole('dialog').getByRole('option', { name: 'Do you ship to Norway' }).waitFor()
  await page.getByRole('combobox').and(page.locator(':focus')).waitFor()
  expect(await page.getByRole('button', { name: 'Try again' }).count()).toBe(0)
})

it("the inbox's title is not truncated in a 1280 px window", async () => {
  const page = await show('mine')
  expect(await page.locator('.list h1').evaluate(title => title.scrollWidth - title.clientWidth)).toBe(0)
})
