// Tests links and host pages that name a server outside the cluster. without-proxy.e2e.ts covers cluster members.
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import type { FrameLocator, Page } from 'playwright-core'
import { afterAll, beforeAll, beforeEach, expect, test } from 'vitest'
import { until } from './cluster.ts'
import { openWidget, SingleNode, startConversation, WITHIN_MS, writeInWidget } from './single-node.ts'

const node = new SingleNode()
let connections = 0
const server = createServer((_, response) => response.writeHead(503).end()).on('connection', () => connections++)
let foreign = ''

beforeAll(async () => {
  await node.start()
  await new Promise<void>(done => server.listen(0, '127.0.0.1', done))
  foreign = `127.0.0.1:${(server.address() as AddressInfo).port}`
  node.proxy.pages['/other'] = {
    body: `<!doctype html><title>Another shop</title>
      <script>window.$everdesk=[["boot",{site:"demo",nodes:["http://${foreign}/"]}]]</script>
      <script async src="${node.base}widget.js"></script>`,
  }
})

beforeEach(() => {
  connections = 0
})

afterAll(async () => {
  await node.stop()
  server.close()
})

/** Makes the node unreachable until the page has tried all its nodes and is back at the first. */
async function interrupt(page: Page) {
  let tries = 0
  page.on('websocket', socket => {
    if (socket.url().includes(new URL(node.base).host)) tries++
  })
  const { nodes } = node.proxy
  node.proxy.nodes = []
  node.proxy.dropConnections()
  try {
    await until('the page tries again', 3 * WITHIN_MS, () => tries >= 2)
  } finally {
    node.proxy.nodes = nodes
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

test('the console ignores a foreign host in its link, also without its policy', async () => {
  const context = await node.browser.newContext({ bypassCSP: true, storageState: await signedIn() })
  const page = await context.newPage()
  await page.goto(`${node.base}console/?lang=en&nodes=${foreign},${new URL(node.base).host}@${foreign}`)
  await page.getByRole('heading', { name: 'Your inbox' }).waitFor()
  await interrupt(page)
  await context.close()
  expect(connections).toBe(0)
})

async function signedIn() {
  const context = (await node.logIn()).context()
  const state = await context.storageState()
  await context.close()
  return state
}

test.each(['console', 'admin', 'demo'])('the policy of /%s/ forbids a foreign host in its link', async path => {
  const page = await node.open(`/desk/${path}/?nodes=${foreign}`)
  await page.evaluate(url => fetch(url, { mode: 'no-cors' }).then(String, String), `http://${foreign}/`)
  await page.context().close()
  expect(connections).toBe(0)
})

test('the demo ignores a foreign host in its link', async () => {
  const page = await node.open(`/desk/demo/?nodes=${foreign}`)
  await deliver(await startConversation(page))
  await interrupt(page)
  await page.context().close()
  expect(connections).toBe(0)
})

test("a host page's nodes do not get a visitor from another page", async () => {
  const page = await node.open('/')
  await deliver(await startConversation(page))
  await page.goto(`${node.proxy.origin}/other`)
  await (await openWidget(page)).getByText('Hello').first().waitFor()
  await interrupt(page)
  await page.context().close()
  expect(connections).toBe(0)
})

test("a host page's nodes serve its own visitors", async () => {
  const page = await node.open('/other')
  await deliver(await startConversation(page))
  await interrupt(page)
  await page.context().close()
  expect(connections).toBeGreaterThan(0)
})

test('a host page that the site allows uses its nodes for every visitor', async () => {
  await node.api('PUT', 'appearance', { origins: [node.proxy.origin] })
  const page = await node.open('/')
  await deliver(await startConversation(page))
  await page.goto(`${node.proxy.origin}/other`)
  await (await openWidget(page)).getByText('Hello').first().waitFor()
  await interrupt(page)
  await page.context().close()
  expect(connections).toBeGreaterThan(0)
})
