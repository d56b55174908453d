// An owner sets up a new cluster using only the pages, and each setting takes effect for visitors on another origin.
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Browser, FrameLocator, Page } from 'playwright-core'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { launch, openAdminPage, openView } from './browser.ts'
import { Cluster, PASSWORD, until } from './cluster.ts'
import { TestProxy } from './proxy.ts'
import { openWidget } from './test-site.ts'

const WITHIN_MS = 20_000
const DAY_MS = 86_400_000

let browser: Browser
let cluster: Cluster
let proxy: TestProxy
let shop: TestProxy
let admin: Page
let consolePage: Page

beforeAll(async () => {
  cluster = await Cluster.start(3)
  proxy = await TestProxy.start('/')
  proxy.nodes = cluster.nodes.map(({ port }) => port)
  shop = await TestProxy.start()
  browser = await launch()
})

afterAll(async () => {
  await browser?.close()
  shop?.stop()
  proxy?.stop()
  await cluster?.stop()
})

/** Opens a URL in a new browser profile. */
async function open(url: string): Promise<Page> {
  const context = await browser.newContext({ locale: 'en-US', viewport: { width: 1366, height: 768 } })
  context.setDefaultTimeout(WITHIN_MS)
  const page = await context.newPage()
  await page.goto(url)
  return page
}

/** Repeats a visit as a new visitor until `check` passes, because nodes cache settings for a few seconds. */
function visit(path: string, check: (page: Page) => Promise<unknown>): Promise<Page> {
  return until(`the setting applies on ${path}`, 3 * WITHIN_MS, async () => {
    const page = await open(shop.origin + path)
    page.setDefaultTimeout(WITHIN_MS / 2)
    return check(page).then(
      () => page,
      () =>
        page
          .context()
          .close()
          .then(() => null),
    )
  })
}

const follow = (name: string, tab?: string) => openAdminPage(admin, name, tab)
const click = (name: string) => admin.getByRole('button', { name, exact: true }).last().click()
const field = (name: string) => admin.getByRole('dialog').getByLabel(name, { exact: true })
const widget = (page: Page) => page.frameLocator('iframe')
const row = (text: string) => consolePage.getByRole('option').filter({ hasText: text })

async function submit(name = 'Save') {
  await click(name)
  await admin.getByRole('dialog').waitFor({ state: 'detached' })
}

async function openForm(page: Page) {
  const chat = await openWidget(page)
  await chat.getByRole('button', { name: 'Send us a message' }).click()
  await chat.getByLabel('Order number').waitFor()
}

async function sendForm(chat: FrameLocator, order: string, text: string) {
  await chat.getByLabel('Order number').fill(order)
  await chat.locator('form textarea').last().fill(text)
  await chat.locator('form [type=submit]').click()
  await chat.getByRole('log').getByText(text).waitFor()
}

test('the setup link leads to a named site and its install code', async () => {
  const file = join(cluster.nodes[0]?.data ?? '', 'setup-link')
  const link = await until('the setup link exists', WITHIN_MS, () =>
    existsSync(file) ? readFileSync(file, 'utf8').trim() : null,
  )
  admin = await open(`${proxy.origin}/admin/${new URL(link).hash}`)
  await admin.getByLabel('Site name').fill('tents')
  await admin.getByLabel('Display name').fill('Fern')
  await admin.getByLabel('Username').fill('fern')
  await admin.getByLabel('Password').fill(PASSWORD)
  await click('Create site')
  await admin.getByLabel('Name', { exact: true }).fill('Tents and more')
  await click('Add field')
  await field('Label (English)').fill('Order number')
  await admin.getByRole('switch', { name: 'Required' }).click()
  await submit('Done')
  await admin.getByRole('link', { name: 'Next: Installation' }).click()
  const snippet = await admin.locator('pre').innerText()
  for (const path of ['/', '/cart', '/sizes'])
    shop.pages[path] = { body: `<!doctype html><title>Tents</title><p>Tents</p>${snippet}` }
  await click('Skip setup')

  consolePage = await admin.context().newPage()
  await consolePage.goto(`${proxy.origin}/console/`)
  await consolePage.getByText("You're all caught up").waitFor()
})

test('a trigger greets a new visitor', async () => {
  await follow('Rules', 'Proactive messages')
  await click('New trigger')
  await field('Name').fill('Sizes')
  await field('Message').fill('Need help with sizes?')
  await click('Add condition')
  await field('Value').fill('/sizes')
  await click('Add condition')
  await field('Field').last().selectOption('Time on page (seconds)')
  await field('Value').last().fill('1')
  await submit()
  const page = await visit('/sizes', page => widget(page).getByText('Need help with sizes?').waitFor())
  await page.context().close()
})

test('a custom field is required, and its answer reaches the agent', async () => {
  const page = await visit('/', openForm)
  await widget(page).locator('form [type=submit]').click()
  await widget(page).getByText('This field is required.').first().waitFor()
  await sendForm(widget(page), 'A-1042', 'Where is my tent?')
  await row('Where is my tent?').click()
  await consolePage.getByText('A-1042').first().waitFor()
})

test('a rule routes visitors by their page', async () => {
  await follow('Teams')
  await click('New team')
  await field('Name').fill('Checkout')
  await field('Fern').check()
  await submit()
  await follow('Rules', 'Routing')
  await click('New rule')
  await field('Value').fill('/cart')
  await field('Assign to').selectOption('Checkout')
  await submit()

  await sendForm(widget(await visit('/', openForm)), 'A-1043', 'Do you repair zippers?')
  await sendForm(widget(await visit('/cart', openForm)), 'A-1044', 'My card is declined')
  await row('Do you repair zippers?').waitFor()
  await consolePage.reload()
  await openView(consolePage, 'Checkout')
  await row('Do you repair zippers?').waitFor({ state: 'detached' })
  await row('My card is declined').waitFor()
  await expect.poll(() => consolePage.getByRole('option').count()).toBe(1)
})

test('an SLA flags the waiting visitors, and the report counts the breaches', async () => {
  await follow('SLA')
  await admin.getByLabel('First response within', { exact: true }).first().fill('1')
  await admin.getByLabel('First response within: unit').first().selectOption('seconds')
  await click('Save')
  await admin.getByText('Saved').waitFor()
  await consolePage.reload()
  await openView(consolePage, 'At risk')
  await row('Where is my tent?').waitFor()
  await until('the report has the breaches', WITHIN_MS, async () => {
    await follow('SLA')
    await follow('Reports')
    await admin.getByText('First response SLA met').waitFor()
    return admin.getByText('3 of 3 breached').isVisible()
  })
})

test('outside business hours, visitors see when the team is back', async () => {
  await follow('SLA', 'Business hours')
  await click('Set business hours')
  await field('Time zone').fill('UTC')
  // Tomorrow is a holiday too, in case the test runs at midnight.
  for (const time of [Date.now(), Date.now() + DAY_MS]) {
    await click('Add date')
    await field('Date').last().fill(new Date(time).toISOString().slice(0, 10))
  }
  await submit()
  await admin.locator('ol.week').waitFor()
  await visit('/', async page => (await openWidget(page)).getByText("We'll be back").waitFor())
})
