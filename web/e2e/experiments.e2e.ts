// An experiment from the admin page changes the widget's greeting, bot and team, and its report counts conversions.
import type { Page } from 'playwright-core'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { openWidget, saveDialog, startConversation, TestSite, writeInWidget } from './test-site.ts'

const DEFAULT_GREETING = 'Welcome to the shop'
const VARIANT = 'Need help choosing?'

const site = new TestSite()
let admin: Page

beforeAll(async () => {
  await site.start()
  site.proxy.servesDist = true
  site.addShopPage('/tents')
  site.addShopPage('/checkout', '', '["conversion","purchase"]')
  await site.api('PUT', 'appearance', { greeting: { en: DEFAULT_GREETING } })
  await site.api('PUT', 'teams/t2', { name: 'Advisers' })

  admin = await site.logIn('/desk/admin/#experiments')
  await admin.getByRole('button', { name: 'New experiment' }).click()
  await admin.getByLabel('Name').first().fill('advice')
  await admin.getByLabel('Conversion goal').fill('purchase')
  const variant = admin.getByRole('group', { name: 'Variant 1' })
  await variant.getByLabel('Share of visitors').fill('100')
  await variant.getByLabel('Bot').selectOption('No bot')
  await variant.getByLabel('Team').selectOption('Advisers')
  await variant.getByLabel('Greeting').fill(VARIANT)
  await admin.getByRole('button', { name: 'Add condition' }).click()
  await admin.locator('.conditions select').first().selectOption('page')
  await admin.locator('.conditions select').last().selectOption('contains')
  await admin.getByLabel('Value').fill('/tents')
  await saveDialog(admin)
})
afterAll(() => site.stop())

/** Only a visible heading has a role, so this is the first greeting that the visitor sees. */
const greetingOn = async (page: Page) => (await openWidget(page)).getByRole('heading', { level: 1 }).textContent()

test('a visitor gets the variant, and converts on a later page with the chat closed', async () => {
  const page = await site.open('/tents')
  expect(await greetingOn(page)).toBe(VARIANT)
  const panel = await startConversation(page)
  await writeInWidget(panel, 'Which tent is lightest?')
  await expect
    .poll(() => site.api('GET', 'inbox?state=waiting'))
    .toMatchObject({ lines: [{ labels: ['advice:new'], team: 't2' }] })
  await page.getByRole('button', { name: 'Close chat' }).click()
  await Promise.all([page.waitForResponse(/conversions$/), page.goto(`${site.proxy.origin}/checkout`)])

  await admin.reload()
  await admin.getByRole('heading', { name: 'No clear difference yet' }).waitFor()
  const row = admin.getByRole('region', { name: 'Converted' }).getByRole('listitem').last()
  await expect.poll(() => row.textContent()).toMatch(/^new100% .* to 100% · 1 visitor$/)
  await row.getByRole('button', { name: '100%' }).click()
  const list = admin.getByRole('dialog', { name: 'new · Converted' })
  await expect.poll(() => list.getByRole('link').count()).toBe(1)
  await list.getByRole('button', { name: 'Done' }).click()
})

test('opening the chat stores nothing on the device', async () => {
  const page = await site.open('/tents')
  expect(await greetingOn(page)).toBe(VARIANT)
  expect(JSON.stringify(await page.context().storageState({ indexedDB: true }))).not.toMatch(/token|tents/)
})

test.each([
  ['a conversion', { site: 'demo' }, ['conversion']],
  ['opening the chat with proactive off', { site: 'demo', proactive: false }, ['open']],
])('%s creates no visitor', async (_, options, command) => {
  const commands = JSON.stringify([['boot', options], command])
  site.proxy.pages['/blank'] = { body: '' }
  site.proxy.pages['/tents/new'] = {
    body: `<script>$everdesk=${commands}</script><script src="${site.base}widget.js"></script>`,
  }
  const page = await site.open('/blank')
  const posts: string[] = []
  page.on('request', request => request.method() === 'POST' && posts.push(request.url()))
  await page.goto(`${site.proxy.origin}/tents/new`)
  await page.getByRole('button', { name: /(Open|Close) chat/ }).waitFor()
  await page.waitForLoadState('networkidle')
  expect(posts).toEqual([])
})

test("the site's greeting appears if the variant does not arrive", async () => {
  const page = await site.open('/tents')
  await page.route('**/visitors/experiments', () => {})
  expect(await greetingOn(page)).toBe(DEFAULT_GREETING)
})

test('the variant is not shown outside its conditions or after the experiment is turned off', async () => {
  expect(await greetingOn(await site.open('/'))).toBe(DEFAULT_GREETING)
  await admin.getByRole('switch', { name: 'advice' }).click()
  await admin.getByText('Stopped').waitFor()
  expect(await greetingOn(await site.open('/tents'))).toBe(DEFAULT_GREETING)
})

test('a viewer gets the report without the controls', async () => {
  await site.cluster.agent('vera', 'viewer')
  const main = (await site.logIn('/desk/admin/#experiments', 'vera')).getByRole('main')
  await main.getByRole('region', { name: 'Started a conversation' }).waitFor()
  // Some visitors have seen the greeting without writing.
  expect(await main.getByRole('region', { name: 'Converted' }).count()).toBe(0)
  expect(await main.locator('button:not(.figure)').count()).toBe(0)
})
