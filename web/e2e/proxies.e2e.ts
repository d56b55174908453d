// Tests that a visitor can chat behind proxies that block WebSockets or streams.
import type { Browser, FrameLocator, Page } from 'playwright-core'
import { afterAll, beforeAll, beforeEach, expect, test } from 'vitest'
import { TestAgent } from './agent.ts'
import { launch, openPage } from './browser.ts'
import { Cluster, until } from './cluster.ts'
import { TestProxy } from './proxy.ts'

let browser: Browser
let cluster: Cluster
let proxy: TestProxy
let agent: TestAgent
/** The messages that either side has sent in this test, in order. */
let sent: string[]
/** The number of messages that the agent had before this test. */
let before: number

beforeAll(async () => {
  cluster = await Cluster.start(1)
  proxy = await TestProxy.start('/desk/')
  proxy.nodes = cluster.nodes.map(({ port }) => port)
  proxy.pages['/'] = {
    body: `<!doctype html><title>Shop</title><p>Tents</p>
      <script async src="${proxy.origin}/desk/widget.js" data-site="demo"></script>`,
  }
  agent = new TestAgent([`http://127.0.0.1:${proxy.nodes[0]}/`], await cluster.agent('ann'))
  browser = await launch()
})

beforeEach(() => {
  sent = []
  before = agent.texts.length
  proxy.upgrades = 'pass'
  proxy.isBuffering = false
})

afterAll(async () => {
  agent?.stop()
  await browser?.close()
  proxy?.stop()
  await cluster?.stop()
})

/** Opens the shop as a new visitor, and records the transports that the widget uses. */
async function openShop(): Promise<{ page: Page; panel: FrameLocator; transports: Set<string> }> {
  const { page } = await openPage(await browser.newContext())
  const transports = new Set<string>()
  page.on('request', request => {
    const [, transport] = /\/v1\/(sse|poll)\/[^/?]+\?/.exec(request.url()) ?? []
    if (transport) transports.add(transport)
  })
  page.on('websocket', socket => socket.on('framereceived', () => transports.add('websocket')))
  await page.goto(proxy.origin)
  await page.getByRole('button', { name: 'Open chat' }).click()
  const panel = page.frameLocator('iframe')
  await panel.getByRole('button', { name: 'Send us a message' }).click()
  return { page, panel, transports }
}

async function write(panel: FrameLocator, text: string) {
  const composer = panel.getByRole('textbox', { name: 'Write a message' })
  await composer.fill(text)
  await composer.press('Enter')
  sent.push(text)
}

async function reply(text: string) {
  await agent.say(text)
  sent.push(text)
}

/** Checks that both sides have all messages, exactly once and in order. */
async function expectAllDelivered(panel: FrameLocator) {
  await until(`the agent has all of ${sent}`, 20_000, () => agent.texts.length >= before + sent.length)
  expect(agent.texts.slice(before)).toEqual(sent)
  const shown = () => panel.locator('.message .text').allTextContents()
  await until(`the visitor has all of ${sent}`, 20_000, async () => (await shown()).length >= sent.length)
  expect(await shown()).toEqual(sent)
}

/** Exchanges messages, including a burst and a dropped connection. */
async function exchangeMessages(panel: FrameLocator) {
  await write(panel, 'My tent leaks')
  await expectAllDelivered(panel)
  await reply('Which one is it?')
  await expectAllDelivered(panel)
  for (const text of ['The green one', 'It rains in', 'At the seam', 'Only at night']) await write(panel, text)
  proxy.dropConnections()
  await write(panel, 'Can I send it back?')
  await expectAllDelivered(panel)
  await reply('Yes, you can')
  await expectAllDelivered(panel)
}

test('refused upgrades fall back to SSE until WebSockets work again', async () => {
  proxy.upgrades = 'refuse'
  const { page, panel, transports } = await openShop()
  await exchangeMessages(panel)
  expect([...transports]).toEqual(['sse'])
  proxy.upgrades = 'pass'
  await until('the WebSocket is back', 90_000, () => transports.has('websocket'))
  transports.clear()
  await write(panel, 'Thanks!')
  await reply('Have a dry night')
  await expectAllDelivered(panel)
  expect([...transports]).toEqual(['websocket'])
  await page.context().close()
})

test('a WebSocket that drops all frames falls back to SSE', async () => {
  proxy.upgrades = 'swallow'
  const { page, panel, transports } = await openShop()
  await exchangeMessages(panel)
  expect(transports).toContain('sse')
  await page.context().close()
})

test('buffered streams fall back to long-polling', async () => {
  proxy.upgrades = 'refuse'
  proxy.isBuffering = true
  const { page, panel, transports } = await openShop()
  await exchangeMessages(panel)
  expect([...transports]).toEqual(['poll'])
  await page.context().close()
})
