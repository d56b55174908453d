// An agent's personal settings on a real node: name, picture, password and views.
import type { Browser, Page } from 'playwright-core'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { launch } from './browser.ts'
import { Cluster } from './cluster.ts'
import { ConsoleHarness } from './desk.ts'
import { TestProxy } from './proxy.ts'

let browser: Browser
let cluster: Cluster
let proxy: TestProxy
let harness: ConsoleHarness
let page: Page
let errors: string[]

beforeAll(async () => {
  cluster = await Cluster.start(1)
  const token = await cluster.agent('fern', 'owner')
  await cluster.agent('alder', 'supervisor')
  proxy = await TestProxy.start('/desk/')
  proxy.nodes = cluster.nodes.map(({ port }) => port)
  harness = new ConsoleHarness(proxy, token)
  await harness.api('PUT', 'teams/t2', { name: 'Advice' })
  browser = await launch()
  ;({ page, errors } = await harness.logIn(browser, 'alder'))
})

afterAll(async () => {
  await browser?.close()
  proxy?.stop()
  await cluster?.stop()
})

const dialog = () => page.getByRole('dialog', { name: 'Profile' })

test('colleagues see the name and picture that an agent chooses', async () => {
  const { page: colleague } = await harness.logIn(browser, 'fern')
  await page.keyboard.press('Control+k')
  await page.keyboard.type('profile')
  await page.getByRole('option', { name: 'Profile', exact: true }).click()
  const picture = await page.screenshot({ clip: { x: 0, y: 0, width: 64, height: 64 } })
  const choosing = page.waitForEvent('filechooser')
  await dialog().getByRole('button', { name: 'Upload photo' }).click()
  await (await choosing).setFiles({ name: 'me.png', mimeType: 'image/png', buffer: picture })
  await dialog().getByRole('button', { name: 'Remove' }).waitFor()
  await dialog().getByLabel('Display name').fill('小满')
  await page.keyboard.press('Enter')
  await dialog().getByText('Saved').waitFor()
  await harness.visitorWrites('Which tent is green?', 't2')
  await colleague.reload()
  await colleague.getByText('1 conversation is waiting').waitFor()
  await colleague.keyboard.press('g')
  await colleague.keyboard.press('w')
  await colleague.getByRole('option', { name: 'Which tent is green?' }).click()
  await colleague.getByRole('log').getByText('Which tent is green?').waitFor()
  await colleague.keyboard.press('n')
  await colleague.keyboard.type('@')
  const option = colleague.getByRole('option', { name: '小满' })
  // Profiles can be cached for up to a minute.
  await option.locator('img').waitFor({ timeout: 150_000 })
  await colleague.close()
})

test('changing the password signs out all devices except this one', async () => {
  const { page: other } = await harness.logIn(browser, 'alder')
  await dialog().getByLabel('Current password').fill('not this one')
  await dialog().getByLabel('New password').fill('a new one for today')
  await page.keyboard.press('Enter')
  await dialog().getByText('The current password is incorrect').waitFor()
  await dialog().getByLabel('Current password').fill('correct horse battery staple')
  await page.keyboard.press('Enter')
  await dialog().getByText('Password changed').waitFor()
  await other.getByRole('heading', { name: 'Sign in' }).waitFor()
  await page.keyboard.press('Escape')
  await page.reload()
  await page.getByRole('button', { name: '小满' }).waitFor()
  await other.close()
  // Both pages logged errors when their old login ended.
  errors.length = 0
})

test('a filter can be saved as a view that shows its count', async () => {
  await page.keyboard.press('f')
  await page.getByRole('combobox', { name: 'Filter' }).fill('queue')
  await page.keyboard.press('Enter')
  await page.getByRole('combobox', { name: 'Filter' }).fill('advice')
  await page.keyboard.press('Enter')
  await page.keyboard.press('Escape')
  await page.getByRole('option', { name: 'Which tent is green?' }).waitFor()
  await page.getByRole('button', { name: 'Save view' }).click()
  await page.keyboard.type('建议 advice')
  await page.getByLabel('Everyone').check()
  await page.keyboard.press('Enter')
  await page.getByRole('button', { name: '建议 advice 1' }).waitFor()
  const { views } = await harness.api<{ views: unknown[] }>('GET', 'views')
  expect(views).toEqual([{ name: '建议 advice', filters: { state: 'waiting', team: 't2' }, mine: false }])
  expect(errors).toEqual([])
})
