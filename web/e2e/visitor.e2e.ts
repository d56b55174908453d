// A visitor's talk on three real nodes, behind a proxy: what happens to the nodes and the network is not their concern.
import { readFile } from 'node:fs/promises'
import type { Browser, BrowserContext, FrameLocator, Page } from 'playwright-core'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { AgentAtWork } from './agent.ts'
import { launch, openPage } from './browser.ts'
import { Cluster, until } from './cluster.ts'
import { Front } from './front.ts'

/** A red dot of 8 by 8. */
const PICTURE = Buffer.from(
  'iVBORw0KGgoAAAANSUhEUgAAAAgAAAAICAIAAABLbSncAAAAEklEQVR4nGP4z8CAFWEXHbQSACj/P8Fu7N9hAAAAAElFTkSuQmCC',
  'base64',
)

let browser: Browser
let cluster: Cluster
let front: Front
let agent: AgentAtWork
let context: BrowserContext
let page: Page
let panel: FrameLocator
/** What was said by either side, in order. */
const said: string[] = []

beforeAll(async () => {
  cluster = await Cluster.start()
  front = await Front.start('/desk/')
  front.nodes = cluster.nodes.map(({ port }) => port)
  front.pages['/'] = {
    body: `<!doctype html><meta name="viewport" content="width=device-width"><title>Shop</title><p>Tents</p>
      <script async src="${front.origin}/desk/widget.js" data-site="demo"></script>`,
  }
  const bases = cluster.nodes.map(({ port }) => `http://127.0.0.1:${port}/`)
  agent = new AgentAtWork(bases, await cluster.agent('ann'))
  browser = await launch()
  context = await browser.newContext()
})

afterAll(async () => {
  agent?.stop()
  await browser?.close()
  front?.stop()
  await cluster?.stop()
})

async function openShop(where = context, path = '/'): Promise<{ page: Page; panel: FrameLocator }> {
  const { page } = await openPage(where)
  await page.goto(front.origin + path)
  await page.getByRole('button', { name: 'Open chat' }).click()
  return { page, panel: page.frameLocator('iframe') }
}

const composer = (chat: FrameLocator) => chat.getByRole('textbox', { name: 'Write a message' })
const log = (chat: FrameLocator) => chat.getByRole('log')

async function write(text: string, chat = panel) {
  await composer(chat).fill(text)
  await composer(chat).press('Enter')
  said.push(text)
}

/** Both sides have everything that was said, once and in order. */
async function expectAllSaid(within_ms = 15_000) {
  await until(`the agent has all of ${said}`, within_ms, () => agent.texts.length >= said.length)
  expect(agent.texts).toEqual(said)
  for (const text of said) await log(panel).getByText(text, { exact: true }).waitFor({ timeout: within_ms })
  for (const text of said) expect(await log(panel).getByText(text, { exact: true }).count(), text).toBe(1)
}

test('a visitor asks, waits, and gets an agent', async () => {
  ;({ page, panel } = await openShop())
  await panel.getByRole('button', { name: 'Send us a message' }).click()
  await write('My tent leaks')
  await expectAllSaid()
  await agent.say('Which one is it?')
  said.push('Which one is it?')
  await expectAllSaid()
})

test('a picture arrives', async () => {
  const choosing = page.waitForEvent('filechooser')
  await panel.getByRole('button', { name: 'Attach a file' }).click()
  await (await choosing).setFiles({ name: 'tent.png', mimeType: 'image/png', buffer: PICTURE })
  await panel.getByRole('button', { name: 'Remove tent.png' }).waitFor()
  await write('This one')
  await expectAllSaid()
  const [file] = agent.heard.flatMap(({ attachments = [] }) => attachments)
  expect(file).toMatchObject({ name: 'tent.png', type: 'image/png', width: 8, height: 8 })
})

test('the node of the session is killed in mid-sentence, and the talk goes on', async () => {
  const [first] = cluster.nodes
  if (!first) throw new Error('no node')
  await composer(panel).pressSequentially('It rains th')
  cluster.kill(first)
  await composer(panel).pressSequentially('rough the seam')
  await composer(panel).press('Enter')
  said.push('It rains through the seam')
  await write('Can I send it back?')
  await expectAllSaid(30_000)
  await agent.say('Yes, you can')
  said.push('Yes, you can')
  await expectAllSaid()
  await cluster.run(first)
})

test('two tabs are one talk', async () => {
  const second = await openShop()
  await log(second.panel).getByText('Yes, you can').waitFor()
  await write('From the other tab', second.panel)
  await expectAllSaid()
  await write('And from this one')
  await expectAllSaid()
  await log(second.panel).getByText('And from this one').waitFor()
  await second.page.close()
})

test('the network is away for 20 s, and a reload in between loses nothing', async () => {
  front.cut()
  await write('Said into the void')
  await panel.getByText('Reconnecting').waitFor()
  await write('And once more')
  await new Promise(resolve => setTimeout(resolve, 10_000))
  await page.close()
  const reopened = openShop()
  await new Promise(resolve => setTimeout(resolve, 10_000))
  front.restore()
  ;({ page, panel } = await reopened)
  await expectAllSaid(30_000)
})

test('the talk ends, is rated, and is kept as a page', async () => {
  await agent.do('close', {})
  await panel.getByRole('radio', { name: 'Great' }).check()
  await panel.getByRole('button', { name: 'Send', exact: true }).click()
  await panel.getByText('Thanks for your feedback').waitFor()
  const saving = page.waitForEvent('download')
  await panel.getByRole('button', { name: 'Transcript' }).click()
  const kept = await readFile(await (await saving).path(), 'utf8')
  const places = said.map(text => kept.indexOf(text))
  expect(places).toEqual([...places].sort((a, b) => a - b))
  expect(places).not.toContain(-1)
  await until('the team sees the rating', 10_000, async () =>
    (await agent.events()).some(({ kind }) => kind === 'rated'),
  )
})

test('on a phone the chat fills the screen, and goes on after ten minutes in a pocket', async () => {
  const phone = await browser.newContext({ viewport: { width: 375, height: 667 }, isMobile: true, hasTouch: true })
  await phone.clock.install()
  const opened = await openShop(phone)
  const place = () => opened.page.locator('iframe').boundingBox()
  await expect.poll(place).toEqual({ x: 0, y: 0, width: 375, height: 667 })
  await opened.panel.getByRole('button', { name: 'Send us a message' }).tap()
  await write('Sent from a phone', opened.panel)
  await opened.panel.getByText('Delivered').waitFor()
  await until('the agent has it', 15_000, () => agent.texts.includes('Sent from a phone'))
  front.hangUp()
  await phone.clock.fastForward('10:00')
  await agent.say('Still there?')
  await log(opened.panel).getByText('Still there?').waitFor({ timeout: 15_000 })
  await write('Yes', opened.panel)
  await until('the agent has the answer', 15_000, () => agent.texts.includes('Yes'))
  await phone.close()
})

test('another node is talked to directly when the page has its address', async () => {
  const nodes = JSON.stringify(cluster.nodes.slice(1).map(({ port }) => `http://127.0.0.1:${port}/`))
  front.pages['/nodes'] = {
    body: `<!doctype html><title>Shop</title>
      <script>window.$everdesk=[["boot",{site:"demo",nodes:${nodes}}]]</script>
      <script async src="${front.origin}/desk/widget.js"></script>`,
  }
  const opened = await openShop(await browser.newContext(), '/nodes')
  await opened.panel.getByRole('button', { name: 'Send us a message' }).click()
  await composer(opened.panel).fill('Hello')
  await composer(opened.panel).press('Enter')
  await opened.panel.getByText('Delivered').waitFor()
  const { nodes: reachable } = front
  front.nodes = []
  front.hangUp()
  await composer(opened.panel).fill('Still there?')
  await composer(opened.panel).press('Enter')
  await until('the message is delivered', 10_000, async () => {
    const text = await log(opened.panel).getByRole('listitem').last().innerText()
    return text.includes('Still there?') && text.includes('Delivered')
  })
  front.nodes = reachable
  await opened.page.context().close()
})

test('a browser that stores nothing for the chat can still use it', async () => {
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
