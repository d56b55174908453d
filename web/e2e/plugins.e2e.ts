// An admin installs the example plug-ins, and each setting changes what the widget and the console show.

import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { resolve } from 'node:path'
import type { FrameLocator, Page } from 'playwright-core'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { openAdminPage, openView } from './browser.ts'
import { removeDemoBot } from './demo-bot.ts'
import { replyField } from './desk.ts'
import { saveDialog, startConversation, TestSite, writeInWidget } from './test-site.ts'

/** A module with the required exports, whose functions contain only `unreachable`. */
const CRASHING = Buffer.from(
  '0061736d01000000010c0260017f017f60027f7f017e03030200010503010001' +
    '071b03066d656d6f7279020005616c6c6f6300000668616e646c6500010a09020300000b0300000b',
  'hex',
)

const site = new TestSite()
const orders = createServer(({ headers }, response) =>
  response.writeHead(headers.authorization === 'Bearer sesame' ? 200 : 401).end('{"status":"shipped"}'),
)
let admin: Page
let agent: Page
let widget: FrameLocator

beforeAll(async () => {
  await new Promise<void>(done => orders.listen(0, '127.0.0.1', done))
  await site.start(1, ['--webhook-allow', '127.0.0.1/32'])
  site.proxy.servesDist = true
  await removeDemoBot(site.base, site.token)
  await site.api('PUT', 'seats/a1', { capacity: 20, teams: [] })
  admin = await site.logIn('/desk/admin/#plugins')
  agent = await site.logIn()
})
afterAll(async () => {
  await site.stop()
  orders.close()
})

const click = (name: string) => admin.getByRole('button', { name, exact: true }).last().click()
const chooseSample = (name: string) =>
  admin
    .locator('[type=file]')
    .setInputFiles(resolve(import.meta.dirname, `../../extensions/plugins/samples/${name}.wasm`))
const chooseBytes = (buffer: Buffer) =>
  admin.locator('[type=file]').setInputFiles({ name: 'other.wasm', mimeType: 'application/wasm', buffer })
const openFirstRow = () => agent.locator('.options .row:not(.done)').first().click()

async function reply(text: string) {
  await replyField(agent).fill(text)
  await replyField(agent).press('Enter')
}

async function addPair(button: string, name: string, value: string) {
  await click(button)
  await admin.getByPlaceholder('Name').last().fill(name)
  await admin.getByLabel(`Value ${name}`).fill(value)
}

test('senders see their messages as the filter stored them', async () => {
  await admin.getByRole('button', { name: 'Card number filter' }).click()
  await saveDialog(admin)
  await admin.getByText('Running').waitFor()

  widget = await startConversation(await site.open('/'))
  await writeInWidget(widget, 'My card is 4111111111111111')
  await widget.getByRole('log').getByText('My card is ************1111').waitFor()
  await openFirstRow()
  await reply('Not 5555555555554444?')
  for (const page of [agent, widget]) {
    await page.getByRole('log').getByText('Not ************4444?').waitFor()
    expect(await page.getByRole('log').textContent()).not.toMatch(/41111|55555/)
  }
})

test('a crashing replacement rejects messages until it is turned off', async () => {
  await click('Edit card-filter')
  await chooseBytes(Buffer.from('not a module'))
  await click('Save')
  await admin.getByText("Couldn't save your changes").waitFor()
  await chooseBytes(CRASHING)
  await admin.getByLabel('Allowed hosts').fill('https://shop.example/path')
  await click('Save')
  await admin.getByText('is not a host name').waitFor()
  await admin.getByText('Only some of your changes were saved').waitFor()
  await admin.getByLabel('Allowed hosts').fill('')
  await admin.getByLabel('If the filter fails').selectOption('reject')
  await saveDialog(admin)

  await writeInWidget(widget, 'Still there?')
  await reply('One moment')
  for (const page of [agent, widget]) await page.getByText("This message wasn't accepted").waitFor()
  await admin.reload()
  await click('Recent errors')
  await admin.getByRole('dialog').getByText('unreachable').first().waitFor()
  await click('Done')

  await admin.getByRole('switch', { name: 'card-filter' }).click()
  await admin.getByText('Disabled').waitFor()
  await widget.getByRole('button', { name: 'Try again' }).click()
  await agent.getByRole('log').getByText('Still there?').waitFor()
})

test('an event that failed can be resent after the module is fixed', async () => {
  await click('Add plug-in')
  await chooseBytes(CRASHING)
  await admin.locator('summary', { hasText: 'Events' }).click()
  await admin.getByLabel('message', { exact: true }).check()
  await admin.getByLabel('Retry period').fill('0.0003')
  await saveDialog(admin)
  await writeInWidget(widget, 'An event')
  await expect.poll(() => site.api('GET', 'plugins/other')).toMatchObject({ dead: 1 })

  await click('Edit other')
  await chooseSample('card-filter')
  await saveDialog(admin)
  await click('1 undelivered')
  await click('Resend')
  await expect.poll(() => site.api('GET', 'plugins/other')).toMatchObject({ dead: 0 })
  await click('Done')
})

test('a bot answers with a plug-in that uses its host, setting and secret', async () => {
  const host = `127.0.0.1:${(orders.address() as AddressInfo).port}`
  await click('Add plug-in')
  await chooseSample('order-lookup')
  await addPair('Add setting', 'url', `http://${host}/orders`)
  await addPair('Add secret', 'api_key', 'sesame')
  await admin.getByLabel('Allowed hosts').fill(host)
  await saveDialog(admin)
  // Saving again must keep the secret.
  await click('Edit order-lookup')
  await saveDialog(admin)

  await site.api('PUT', 'bots/orders', {})
  await openAdminPage(admin, 'Bots')
  await click('Edit orders')
  await admin.getByLabel('order-lookup').check()
  await saveDialog(admin)
  await admin.getByLabel('Question').fill('Where is order 48213?')
  await click('Run test')
  await admin.locator('.test-result').getByText('Plug-in').waitFor()

  const panel = await startConversation(await site.open('/'))
  await writeInWidget(panel, 'Where is order 48213?')
  await panel.getByRole('log').getByText('Status of order 48213: shipped').waitFor()
  await openView(agent, 'With bot')
  await agent.locator('.options .row', { hasText: '48213' }).click()
  await agent.locator('.bot-footer').getByText('Plug-in').waitFor()

  await admin.goto(`${site.base}admin/#plugins`)
  await click('Edit order-lookup')
  await admin.getByLabel('Allowed hosts').fill('127.0.0.1')
  await admin.getByPlaceholder('Enter it again').waitFor()
  await click('Remove api_key')
  await saveDialog(admin)
  await expect.poll(() => site.api('GET', 'plugins/order-lookup')).toMatchObject({ secrets: [] })
})
