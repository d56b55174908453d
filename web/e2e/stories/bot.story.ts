// A team lead builds a bot from the shop's website using only the pages, on three nodes. Run it with `make bot-story`.
import { createHmac } from 'node:crypto'
import { existsSync, readFileSync } from 'node:fs'
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http'
import { join } from 'node:path'
import type { Browser, Page } from 'playwright-core'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { launch, openAdminPage, openView } from '../browser.ts'
import { Cluster, PASSWORD, until } from '../cluster.ts'
import { freePort } from '../ports.ts'
import { TestProxy } from '../proxy.ts'
import { saveDialog, startConversation, writeInWidget } from '../test-site.ts'

const WITHIN_MS = 30_000
/** Longer than the 30 s after which a bot hands off a line that it has not handled. */
const HANDOFF_WITHIN_MS = 35_000
const API_KEY = 'Bearer shop-key'
const PROMPT = 'What is the order number?'
const STATUS = 'Order 10423 is on its way.'
const ARTICLES = {
  '/help/returns': ['How do I return an item?', 'Send it back within 30 days for a full refund.'],
  '/help/payment': ['Which payment methods do you accept?', 'We accept cards and bank transfers.'],
  '/help/repairs': ['Do you repair tents?', 'Our workshop fixes zippers and poles.'],
  '/blog/hiking': ['Why do we love hiking?', 'The mountains are calling.'],
}

let browser: Browser
let cluster: Cluster
let proxy: TestProxy
let shop: TestProxy
let admin: Page
let ordersUrl: string
/** The requests to the shop's order API. The test responds to them. */
const lookups: { request: IncomingMessage; response: ServerResponse }[] = []
const orders = createServer((request, response) => void lookups.push({ request, response }))

beforeAll(async () => {
  cluster = await Cluster.start(3, ['--webhook-allow', '127.0.0.1/32'])
  proxy = await TestProxy.start('/')
  proxy.nodes = cluster.nodes.map(({ port }) => port)
  shop = await TestProxy.start()
  for (const [path, [question, answer]] of Object.entries(ARTICLES))
    shop.pages[path] = { body: `<!doctype html><html><main><h2>${question}</h2><p>${answer}</p></main></html>` }
  const urls = Object.keys(ARTICLES).map(path => `<url><loc>${shop.origin}${path}</loc></url>`)
  shop.pages['/sitemap.xml'] = { headers: { 'Content-Type': 'text/xml' }, body: `<urlset>${urls.join('')}</urlset>` }
  const port = await freePort()
  await new Promise<void>(done => orders.listen(port, '127.0.0.1', done))
  ordersUrl = `http://127.0.0.1:${port}`
  browser = await launch()
})

afterAll(async () => {
  await browser?.close()
  orders.close().closeAllConnections()
  shop?.stop()
  proxy?.stop()
  await cluster?.stop()
})

async function open(url: string): Promise<Page> {
  const context = await browser.newContext({ locale: 'en-US', viewport: { width: 1366, height: 768 } })
  context.setDefaultTimeout(WITHIN_MS)
  const page = await context.newPage()
  await page.goto(url)
  return page
}

const click = (name: string) => admin.getByRole('button', { name, exact: true }).last().click()
const dialog = () => admin.getByRole('dialog')
const field = (name: string) => dialog().getByLabel(name, { exact: true })

async function fill(values: Record<string, string>) {
  for (const [name, value] of Object.entries(values)) await field(name).fill(value)
}

test('a team lead creates a site, and the shop signs its visitors in', async () => {
  const file = join(cluster.nodes[0]?.data ?? '', 'setup-link')
  const link = await until('the setup link exists', WITHIN_MS, () => existsSync(file) && readFileSync(file, 'utf8'))
  admin = await open(`${proxy.origin}/admin/${new URL(String(link).trim()).hash}`)
  await admin.getByLabel('Site name').fill('tents')
  await admin.getByLabel('Display name').fill('Fern')
  await admin.getByLabel('Username').fill('fern')
  await admin.getByLabel('Password').fill(PASSWORD)
  await click('Create site')
  await admin.getByRole('link', { name: 'Next: Installation' }).click()
  const snippet = await admin.locator('pre').innerText()
  await click('Skip setup')

  await openAdminPage(admin, 'Chat widget', 'Identity')
  await click('New key')
  await click('Create')
  const secret = await admin.getByRole('figure', { name: 'Your new identity key' }).locator('pre').innerText()
  await admin.keyboard.press('Escape')
  await dialog().waitFor({ state: 'detached' })
  const hash = createHmac('sha256', Buffer.from(secret.trim(), 'base64url')).update('u17').digest('hex')
  const identify = JSON.stringify(['identify', { hmac: { user: 'u17', hash } }])
  shop.pages['/'] = {
    body: `<!doctype html><title>Tents</title>${snippet}<script>$everdesk.push(${identify})</script>`,
  }
})

test("the shop's help pages become entries, and the team lead corrects one", async () => {
  await openAdminPage(admin, 'Help center', 'Sources')
  await click('Add a website')
  await fill({ 'Web address': `${shop.origin}/sitemap.xml`, 'Only these paths': '/help/', Name: 'shop' })
  await click('Preview')
  await dialog().getByText('Found 3 pages.').waitFor()
  await dialog().getByText('How do I return an item?').first().waitFor()
  await saveDialog(admin)
  await admin.getByText(/Read 3 of 3 pages .*: 3 new/).waitFor()
  await admin.getByRole('link', { name: 'Review entries' }).click()
  await expect.poll(() => admin.getByText('From shop').count()).toBe(3)
  await admin.getByRole('combobox', { name: 'Source', exact: true }).selectOption('shop')
  await admin.getByRole('combobox', { name: 'Page', exact: true }).selectOption({ index: 1 })
  await expect.poll(() => admin.getByText('From shop').count()).toBe(1)
  await admin.getByRole('combobox', { name: 'Source', exact: true }).selectOption('')
  await click('Edit How do I return an item?')
  expect(await field('Answer').inputValue()).toContain('within 30 days')
  await field('Answer').fill('Send it back within 60 days.')
  await saveDialog(admin)
})

test('the team lead adds an order lookup and a bot', async () => {
  await openAdminPage(admin, 'Actions')
  await click('New action')
  await click('Add header')
  await click('Add result')
  await fill({ Name: 'order-status', URL: `${ordersUrl}/users/{{identity.user}}/orders/{{conversation.order_number}}` })
  await fill({ Header: 'Authorization', Value: API_KEY, Result: 'status', 'JSON Pointer': '/order/status' })
  await saveDialog(admin)

  await openAdminPage(admin, 'Help center')
  await click('New entry')
  await fill({ Title: 'Order status', 'Phrasings (one per line)': 'Where is my order?\nTrack my order' })
  await field('Answer').fill('Order {{conversation.order_number}} is {{result.status}}.')
  await dialog().getByText('Guided flow', { exact: true }).click()
  await click('Ask for a value')
  await fill({ Prompt: PROMPT, 'Save as attribute': 'order_number' })
  await field('HTTP action').selectOption('order-status')
  await saveDialog(admin)

  await openAdminPage(admin, 'Bots')
  await click('New bot')
  await field('Name').fill('Shop assistant')
  await saveDialog(admin)
  await admin.getByText('Ready').waitFor()
})

test("a visitor gets their order's status while the leader is killed, and no agent is disturbed", async () => {
  const agent = await admin.context().newPage()
  await agent.goto(`${proxy.origin}/console/`)
  await agent.getByText("You're all caught up").waitFor()
  const rows = agent.locator('.options .row:not(.done)')

  const widget = await startConversation(await open(shop.origin))
  const say = async (text: string, answer: string) => {
    await writeInWidget(widget, text)
    await widget.getByRole('log').getByText(answer).waitFor()
  }
  await say('How do I return an item?', 'within 60 days')
  await say('Where is my order?', PROMPT)
  await openView(agent, 'With bot')
  const session = (await rows.getAttribute('id'))?.replace('row-', '') ?? ''

  await writeInWidget(widget, '10423')
  await until('the shop is asked', WITHIN_MS, () => lookups[0])
  cluster.killLeaderOf(session)
  const { request, response } = await until('the next leader asks again', WITHIN_MS, () => lookups[1])
  expect([request.url, request.headers.authorization]).toEqual(['/users/u17/orders/10423', API_KEY])
  response.writeHead(200, { 'Content-Type': 'application/json' }).end('{"order":{"status":"on its way"}}')
  await widget.getByRole('log').getByText(STATUS).waitFor()

  await say('ok', 'OK. Let me know')
  // The bot has just answered "ok", so it ignores "bye", which stays the last message.
  await say('bye', 'bye')
  await expect(rows.waitFor({ state: 'detached', timeout: HANDOFF_WITHIN_MS })).rejects.toThrow('Timeout')
  expect((await widget.locator('.markdown:not(.text)').allTextContents()).map(text => text.trim())).toEqual([
    'Send it back within 60 days.',
    PROMPT,
    STATUS,
    'OK. Let me know if you need anything else.',
  ])
  await agent.reload()
  await rows.getByText('bye').waitFor()
  await openView(agent, 'Your inbox')
  await agent.getByText("You're all caught up").waitFor()
})
