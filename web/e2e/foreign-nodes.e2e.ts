// Tests links and host pages that name a server outside the cluster. without-proxy.e2e.ts covers cluster members.
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import type { FrameLocator, Page } from 'playwright-core'
import { afterAll, beforeAll, beforeEach, expect, test } from 'vitest'
import { until } from './cluster.ts'
import { openWidget, startConversation, TestSite, WITHIN_MS, writeInWidget } from './test-site.ts'

const site = new TestSite()
let connections = 0
const server = createServer((_, response) => response.writeHead(503).end()).on('connection', () => connections++)
let foreign = ''

beforeAll(async () => {
  await site.start()
  await new Promise<void>(done => server.listen(0, '127.0.0.1', done))
  foreign = `127.0.0.1:${(server.address() as AddressInfo).port}`
  site.proxy.pages['/other'] = {
    body: `<!doctype html><title>Another shop</title>
      <script>window.$everdesk=[["boot",{site:"demo",nodes:["http://${foreign}/"]}]]</script>
      <script async src="${site.base}widget.js"></script>`,
  }
})

beforeEach(() => {
  connections = 0
})

afterAll(async () => {
  await site.stop()
  server.close()
})

/** Makes the node unreachable until the page has tried all its nodes and has retried the first one. */
async function interrupt(page: Page) {
  let tries = 0
  page.on('websocket', socket => {
    if (socket.url().includes(new URL(site.base).host)) tries++
  })
  const { nodes } = site.proxy
  site.proxy.nodes = []
  site.proxy.dropConnections()
  try {
    await until('the page tries again', 3 * WITHIN_MS, () => tries >= 2)
  } finally {
    site.proxy.nodes = nodes
  }
}

async function deliver(panel: FrameLocator) {
  await writeInWidget(panel, 'Hello')
  await panel.getByRole('log').getByText('Hello', { exact: true }).waitFor()
  await panel
    .getByText('Delivered')
    .or(panel.getByRole('button', { name: 'Talk to a person' }))
    .first()
    .waitFor()
}

test('the console ignores a foreign host in its link, even without its CSP', async () => {
  const context = await site.browser.newContext({ bypassCSP: true, storageState: await signedIn() })
  const page = await context.newPage()
  await page.goto(`${site.base}console/?lang=en&nodes=${foreign},${new URL(site.base).host}@${foreign}`)
  await page.getByRole('heading', { name: 'Your inbox' }).waitFor()
  await interrupt(page)
  await context.close()
  expect(connections).toBe(0)
})

async function signedIn() {
  const context = (await site.logIn()).context()
  const state = await context.storageState()
  await context.close()
  return state
}

test.each(['console', 'admin', 'demo'])('the CSP of /%s/ forbids a foreign host in its link', async path => {
  const page = await site.open(`/desk/${path}/?nodes=${foreign}`)
  await page.evaluate(url => fetch(url, { mode: 'no-cors' }).then(String, String), `http://${foreign}/`)
  await page.context().close()
  expect(connections).toBe(0)
})

test('the demo ignores a foreign host in its link', async () => {
  const page = await site.open(`/desk/demo/?nodes=${foreign}`)
  await deliver(await startConversation(page))
  await interrupt(page)
  await page.context().close()
  expect(connections).toBe(0)
})

test("a host page's nodes do not get a visitor from another page", async () => {
  const page = await site.open('/')
  await deliver(await startConversation(page))
  await page.goto(`${site.proxy.origin}/other`)
  await (await openWidget(page)).getByText('Hello').first().waitFor()
  await interrupt(page)
  await page.context().close()
  expect(connections).toBe(0)
})

test("a host page's nodes serve its own visitors", async () => {
  const page = await site.open('/other')
  await deliver(await startConversation(page))
  await interrupt(page)
  await page.context().close()
  expect(connections).toBeGreaterThan(0)
})

test('a host page that the site allows uses its nodes for every visitor', async () => {
  await site.api('PUT', 'appearance', { origins: [site.proxy.origin] })
  const page = await site.open('/')
  await deliver(await startConversation(page))
  await page.goto(`${site.proxy.origin}/other`)
  await (await openWidget(page)).getByText('Hello').first().waitFor()
  await interrupt(page)
  await page.context().close()
  expect(connections).toBeGreaterThan(0)
})
