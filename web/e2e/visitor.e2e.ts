// A visitor chats on three real nodes behind a proxy, and must not be affected by node or network failures.
import { readFile } from 'node:fs/promises'
import type { Browser, BrowserContext, FrameLocator, Page } from 'playwright-core'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { TestAgent } from './agent.ts'
import { launch, openPage } from './browser.ts'
import { Cluster, until } from './cluster.ts'
import { TestProxy } from './proxy.ts'

/** A red PNG of 8 by 8 pixels. */
const PICTURE = Buffer.from(
  'iVBORw0KGgoAAAANSUhEUgAAAAgAAAAICAIAAABLbSncAAAAEklEQVR4nGP4z8CAFWEXHbQSACj/P8Fu7N9hAAAAAElFTkSuQmCC',
  'base64',
)

let browser: Browser
let cluster: Cluster
let proxy: TestProxy
let agent: TestAgent
let context: BrowserContext
let page: Page
let panel: FrameLocator
/** The messages that either side has sent, in order. */
const sent: string[] = []

beforeAll(async () => {
  cluster = await Cluster.start()
  proxy = await TestProxy.start('/desk/')
  proxy.nodes = cluster.nodes.map(({ port }) => port)
  proxy.pages['/'] = {
    body: `<!doctype html><meta name="viewport" content="width=device-width"><title>Shop</title><p>Tents</p>
      <script async src="${proxy.origin}/desk/widget.js" data-site="demo"></script>`,
  }
  const bases = cluster.nodes.map(({ port }) => `http://127.0.0.1:${port}/`)
  agent = new TestAgent(bases, await cluster.agent('ann'))
  browser = await launch()
  context = await browser.newContext()
})

afterAll(async () => {
  agent?.stop()
  await browser?.close()
  proxy?.stop()
  await cluster?.stop()
})

async function openShop(where = context, path = '/'): Promise<{ page: Page; panel: FrameLocator }> {
  const { page } = await openPage(where)
  await page.goto(proxy.origin + path)
  await page.getByRole('button', { name: 'Open chat' }).click()
  return { page, panel: page.frameLocator('iframe') }
}

const composer = (chat: FrameLocator) => chat.getByRole('textbox', { name: 'Write a message' })
const log = (chat: FrameLocator) => chat.getByRole('log')

async function write(text: string, chat = panel) {
  await composer(chat).fill(text)
  await composer(chat).press('Enter')
  sent.push(text)
}

/** Checks that both sides have all messages, exactly once and in order. */
async function expectAllDelivered(within_ms = 15_000) {
  await until(`the agent has all of ${sent}`, within_ms, () => agent.texts.length >= sent.length)
  expect(agent.texts).toEqual(sent)
  for (const text of sent) await log(panel).getByText(text, { exact: true }).waitFor({ timeout: within_ms })
  for (const text of sent) expect(await log(panel).getByText(text, { exact: true }).count(), text).toBe(1)
}

test("a visitor sends a message and gets an agent's reply", async () => {
  ;({ page, panel } = await openShop())
  await panel.getByRole('button', { name: 'Send us a message' }).click()
  await write('My tent leaks')
  await expectAllDelivered()
  await agent.say('Which one is it?')
  sent.push('Which one is it?')
  await expectAllDelivered()
})

test("a visitor's image survives a reload, and reaches the agent", async () => {
  const choosing = page.waitForEvent('filechooser')
  await panel.getByRole('button', { name: 'Attach a file' }).click()
  await (await choosing).setFiles({ name: 'tent.png', mimeType: 'image/png', buffer: PICTURE })
  await panel.getByRole('button', { name: 'Remove tent.png' }).waitFor()
  await page.reload()
  await panel.getByRole('button', { name: 'Remove tent.png' }).waitFor()
  await write('This one')
  await expectAllDelivered()
  const [file] = agent.received.flatMap(({ attachments = [] }) => attachments)
  expect(file).toMatchObject({ name: 'tent.png', type: 'image/png', width: 8, height: 8 })
})

test('the conversation continues when a node dies while the visitor types', async () => {
  const [first] = cluster.nodes
  if (!first) throw new Error('no node')
  await composer(panel).pressSequentially('It rains th')
  cluster.kill(first)
  await composer(panel).pressSequentially('rough the seam')
  await composer(panel).press('Enter')
  sent.push('It rains through the seam')
  await write('Can I send it back?')
  await expectAllDelivered(30_000)
  await agent.say('Yes, you can')
  sent.push('Yes, you can')
  await expectAllDelivered()
  await cluster.run(first)
})

test('two tabs share one conversation', async () => {
  const second = await openShop()
  await log(second.panel).getByText('Yes, you can').waitFor()
  await write('From the other tab', second.panel)
  await expectAllDelivered()
  await write('And from this one')
  await expectAllDelivered()
  await log(second.panel).getByText('And from this one').waitFor()
  await second.page.close()
})

test('no message is lost in a 20 s outage with a reload', async () => {
  proxy.cut()
  await write('Said into the void')
  await panel.getByText('Reconnecting').waitFor()
  await write('And once more')
  await new Promise(resolve => setTimeout(resolve, 10_000))
  await page.close()
  const reopened = openShop()
  await new Promise(resolve => setTimeout(resolve, 10_000))
  proxy.restore()
  ;({ page, panel } = await reopened)
  await expectAllDelivered(30_000)
})

test('an ended conversation can be rated and saved as a transcript', async () => {
  await agent.post('close', {})
  await panel.getByRole('radio', { name: 'Great' }).check()
  await panel.getByRole('button', { name: 'Send', exact: true }).click()
  await panel.getByText('Thanks for your feedback').waitFor()
  const saving = page.waitForEvent('download')
  await panel.getByRole('button', { name: 'Transcript' }).click()
  const transcript = await readFile(await (await saving).path(), 'utf8')
  const positions = sent.map(text => transcript.indexOf(text))
  expect(positions).toEqual([...positions].sort((a, b) => a - b))
  expect(positions).not.toContain(-1)
  await until('the team sees the rating', 10_000, async () =>
    (await agent.events()).some(({ kind }) => kind === 'rated'),
  )
})

test('on a phone, the chat fills the screen and resumes after sleep', async () => {
  const phone = await browser.newContext({ viewport: { width: 375, height: 667 }, isMobile: true, hasTouch: true })
  await phone.clock.install()
  const opened = await openShop(phone)
  const frameBox = () => opened.page.locator('iframe').boundingBox()
  await expect.poll(frameBox).toEqual({ x: 0, y: 0, width: 375, height: 667 })
  await opened.panel.getByRole('button', { name: 'Send us a message' }).tap()
  await write('Sent from a phone', opened.panel)
  await opened.panel.getByText('Delivered').waitFor()
  await until('the agent has the message', 15_000, () => agent.texts.includes('Sent from a phone'))
  proxy.dropConnections()
  await phone.clock.fastForward('10:00')
  await agent.say('Still there?')
  await log(opened.panel).getByText('Still there?').waitFor({ timeout: 15_000 })
  await write('Yes', opened.panel)
  await until('the agent has the answer', 15_000, () => agent.texts.includes('Yes'))
  await phone.close()
})

test('the widget fails over to a node from its boot options', async () => {
  const nodes = JSON.stringify(cluster.nodes.slice(1).map(({ port }) => `http://127.0.0.1:${port}/`))
  proxy.pages['/nodes'] = {
    body: `<!doctype html><title>Shop</title>
      <script>window.$everdesk=[["boot",{site:"demo",nodes:${nodes}}]]</script>
      <script async src="${proxy.origin}/desk/widget.js"></script>`,
  }
  const opened = await openShop(await browser.newContext(), '/nodes')
  await opened.panel.getByRole('button', { name: 'Send us a message' }).click()
  await composer(opened.panel).fill('Hello')
  await composer(opened.panel).press('Enter')
  await opened.panel.getByText('Delivered').waitFor()
  const { nodes: reachable } = proxy
  proxy.nodes = []
  proxy.dropConnections()
  await composer(opened.panel).fill('Still there?')
  await composer(opened.panel).press('Enter')
  await until('the message is delivered', 10_000, async () => {
    const text = await log(opened.panel).getByRole('listitem').last().innerText()
    return text.includes('Still there?') && text.includes('Delivered')
  })
  proxy.nodes = reachable
  await opened.page.context().close()
})

test('the chat works in a browser that blocks storage', async () => {
  const strict = await browser.newContext()
  await strict.addInitScript(() => {
    const refuse = () => {
      throw new DOMException('denied', 'SecurityError')
    }
    for (const name of ['indexedDB', 'localStorage', 'sessionStorage'])
      Object.defineProperty(window, name, { get: refuse })
    Object.defineProperty(navigator, 'locks', { value: { request: async () => refuse() } })
  })
  const opened = await openShop(strict)
  await opened.panel.getByRole('button', { name: 'Send us a message' }).click()
  await composer(opened.panel).fill('Stored nowhere')
  await composer(opened.panel).press('Enter')
  await opened.panel.getByText('Delivered').waitFor()
  await strict.close()
})
