// A visitor behind proxies that let no WebSocket through, or no stream: they write and are answered all the same.
import type { Browser, FrameLocator, Page } from 'playwright-core'
import { afterAll, beforeAll, beforeEach, expect, test } from 'vitest'
import { AgentAtWork } from './agent.ts'
import { launch, openPage } from './browser.ts'
import { Cluster, until } from './cluster.ts'
import { Front } from './front.ts'

let browser: Browser
let cluster: Cluster
let front: Front
let agent: AgentAtWork
/** What was said by either side in this test, in order. */
let said: string[]
/** How many messages the agent had before. */
let before: number

beforeAll(async () => {
  cluster = await Cluster.start(1)
  front = await Front.start('/desk/')
  front.nodes = cluster.nodes.map(({ port }) => port)
  front.pages['/'] = {
    body: `<!doctype html><title>Shop</title><p>Tents</p>
      <script async src="${front.origin}/desk/widget.js" data-site="demo"></script>`,
  }
  agent = new AgentAtWork([`http://127.0.0.1:${front.nodes[0]}/`], await cluster.agent('ann'))
  browser = await launch()
})

beforeEach(() => {
  said = []
  before = agent.texts.length
  front.upgrades = 'pass'
  front.isBuffering = false
})

afterAll(async () => {
  agent?.stop()
  await browser?.close()
  front?.stop()
  await cluster?.stop()
})

/** Another visitor each time, and the ways by which they reach the node. */
async function openShop(): Promise<{ page: Page; panel: FrameLocator; ways: Set<string> }> {
  const { page } = await openPage(await browser.newContext())
  const ways = new Set<string>()
  page.on('request', request => {
    const [, way] = /\/v1\/(sse|poll)\/[^/?]+\?/.exec(request.url()) ?? []
    if (way) ways.add(way)
  })
  page.on('websocket', socket => socket.on('framereceived', () => ways.add('websocket')))
  await page.goto(front.origin)
  await page.getByRole('button', { name: 'Open chat' }).click()
  const panel = page.frameLocator('iframe')
  await panel.getByRole('button', { name: 'Send us a message' }).click()
  return { page, panel, ways }
}

async function write(panel: FrameLocator, text: string) {
  const composer = panel.getByRole('textbox', { name: 'Write a message' })
  await composer.fill(text)
  await composer.press('Enter')
  said.push(text)
}

async function answer(text: string) {
  await agent.say(text)
  said.push(text)
}

/** Both sides have everything that was said, once and in order. */
async function expectAllSaid(panel: FrameLocator) {
  await until(`the agent has all of ${said}`, 20_000, () => agent.texts.length >= before + said.length)
  expect(agent.texts.slice(before)).toEqual(said)
  const shown = () => panel.locator('.said .text').allTextContents()
  await until(`the visitor has all of ${said}`, 20_000, async () => (await shown()).length >= said.length)
  expect(await shown()).toEqual(said)
}

/** Questions and answers, many at once, and connections that end in between. */
async function talk(panel: FrameLocator) {
  await write(panel, 'My tent leaks')
  await expectAllSaid(panel)
  await answer('Which one is it?')
  await expectAllSaid(panel)
  for (const text of ['The green one', 'It rains in', 'At the seam', 'Only at night']) await write(panel, text)
  front.hangUp()
  await write(panel, 'Can I send it back?')
  await expectAllSaid(panel)
  await answer('Yes, you can')
  await expectAllSaid(panel)
}

test('where upgrades are refused, the talk goes on as a stream, and by WebSocket once that works', async () => {
  front.upgrades = 'refuse'
  const { page, panel, ways } = await openShop()
  await talk(panel)
  expect([...ways]).toEqual(['sse'])
  front.upgrades = 'pass'
  await until('the WebSocket is back', 90_000, () => ways.has('websocket'))
  ways.clear()
  await write(panel, 'Thanks!')
  await answer('Have a dry night')
  await expectAllSaid(panel)
  expect([...ways]).toEqual(['websocket'])
  await page.context().close()
})

test('a WebSocket that opens and brings nothing is left for a stream', async () => {
  front.upgrades = 'swallow'
  const { page, panel, ways } = await openShop()
  await talk(panel)
  expect(ways).toContain('sse')
  await page.context().close()
})

test('where streams are held back, too, the page asks again and again', async () => {
  front.upgrades = 'refuse'
  front.isBuffering = true
  const { page, panel, ways } = await openShop()
  await talk(panel)
  expect([...ways]).toEqual(['poll'])
  await page.context().close()
})
