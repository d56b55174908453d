// What an agent sets for themselves, on a real node: name, picture, password and views.
import type { Browser, Page } from 'playwright-core'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { launch } from './browser.ts'
import { Cluster } from './cluster.ts'
import { Desks } from './desk.ts'
import { Front } from './front.ts'

let browser: Browser
let cluster: Cluster
let front: Front
let desks: Desks
let page: Page
let errors: string[]

beforeAll(async () => {
  cluster = await Cluster.start(1)
  const token = await cluster.agent('fern', 'owner')
  await cluster.agent('alder', 'supervisor')
  front = await Front.start('/desk/')
  front.nodes = cluster.nodes.map(({ port }) => port)
  desks = new Desks(front, token)
  await desks.ask('PUT', 'teams/t2', { name: 'Advice' })
  browser = await launch()
  ;({ page, errors } = await desks.logIn(browser, 'alder'))
})

afterAll(async () => {
  await browser?.close()
  front?.stop()
  await cluster?.stop()
})

const dialog = () => page.getByRole('dialog', { name: 'Profile' })

test('colleagues see the name and picture that an agent chooses', async () => {
  const { page: colleague } = await desks.logIn(browser, 'fern')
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
  await desks.visitorWrites('Which tent is green?', 't2')
  await colleague.reload()
  await colleague.getByText('1 conversation is waiting').waitFor()
  await colleague.keyboard.press('g')
  await colleague.keyboard.press('w')
  await colleague.getByRole('option', { name: 'Which tent is green?' }).click()
  await colleague.getByRole('log').getByText('Which tent is green?').waitFor()
  await colleague.keyboard.press('n')
  await colleague.keyboard.type('@')
  const option = colleague.getByRole('option', { name: '小满' })
  // Nodes and pages may show people as they were a minute ago.
  await option.locator('img').waitFor({ timeout: 150_000 })
  await colleague.close()
})

test('a new password logs out every other device, and this one goes on', async () => {
  const { page: other } = await desks.logIn(browser, 'alder')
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
  // Both pages were told that their login had ended.
  errors.length = 0
})

test('a filter is kept as a view, with how many it has', async () => {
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
  const { views } = await desks.ask<{ views: unknown[] }>('GET', 'views')
  expect(views).toEqual([{ name: '建议 advice', filters: { state: 'waiting', team: 't2' }, mine: false }])
  expect(errors).toEqual([])
})
