// Tests the widget in a shop on another origin against a real node: navigation, phones, media and the chat link.
import { type BrowserContextOptions, devices, type FrameLocator, type Page } from 'playwright-core'
import { afterAll, afterEach, beforeAll, expect, test } from 'vitest'
import type { SessionEvent } from '../protocol/frames.ts'
import { TestAgent } from './agent.ts'
import { until } from './cluster.ts'
import { TestProxy } from './proxy.ts'
import { openWidget, TestSite, WITHIN_MS, writeInWidget } from './test-site.ts'

const VIEWPORT_TAG = '<meta name="viewport" content="width=device-width, initial-scale=1">'

const site = new TestSite()
let shop: TestProxy
let agent: TestAgent

beforeAll(async () => {
  await site.start()
  site.proxy.servesDist = true
  shop = await TestProxy.start()
  await site.api('PUT', 'seats/a1', { capacity: 20, teams: [] })
  agent = new TestAgent([site.base], site.token)
})
afterEach(() => Promise.all(site.browser.contexts().map(context => context.close())))
afterAll(async () => {
  agent?.stop()
  shop?.stop()
  await site.stop()
})

async function open(url: string, options: BrowserContextOptions = {}): Promise<Page> {
  const context = await site.browser.newContext({ locale: 'en-US', reducedMotion: 'reduce', ...options })
  context.setDefaultTimeout(WITHIN_MS)
  const page = await context.newPage()
  await page.goto(url)
  return page
}

function openShop(html = '', options?: BrowserContextOptions): Promise<Page> {
  const body = `<!doctype html><title>Shop</title>${html}<script async src="${site.base}widget.js" data-site="demo"></script>`
  shop.pages = { '/': { body }, '/next': { body } }
  return open(shop.origin, options)
}

const sessionOf = (text: string) =>
  until(`the agent has "${text}"`, WITHIN_MS, () => agent.received.find(event => event.text === text)?.session)
const eventsOf = async (session: string) =>
  (await site.api<{ events: SessionEvent[] }>('GET', `conversations/${session}/events`)).events
const panelFrame = (page: Page) => page.frames().find(frame => frame.url().includes('/widget/'))

async function startChat(page: Page, text: string): Promise<{ panel: FrameLocator; session: string }> {
  const panel = await openWidget(page)
  await panel.getByRole('button', { name: 'Send us a message' }).click()
  await writeInWidget(panel, text)
  return { panel, session: await sessionOf(text) }
}

test('the panel stays open across pages, and notifies of replies when closed', async () => {
  const page = await openShop('<a href="/next">Next</a><input autofocus aria-label="Search">')
  const { panel, session } = await startChat(page, 'Across pages')
  await page.getByRole('link', { name: 'Next' }).click()
  await page.waitForURL('**/next')
  await panel.getByRole('log').getByText('Across pages').waitFor()
  await expect.poll(() => page.evaluate(() => document.activeElement?.tagName)).toBe('INPUT')

  await page.getByRole('button', { name: 'Close chat' }).click()
  await panelFrame(page)?.evaluate(() => {
    OscillatorNode.prototype.start = function () {
      document.body.dataset.sound = this.context.state
    }
    OscillatorNode.prototype.stop = () => {}
  })
  await agent.post('events', { text: 'It ships **today**' }, session)
  await panel.getByRole('button', { name: 'It ships today' }).waitFor()
  await panel.locator('body[data-sound]').waitFor()
  await expect.poll(() => page.title()).toBe('(1) Shop')
  await panel.getByRole('button', { name: 'It ships today' }).click()
  await panel.getByRole('log').getByRole('strong').getByText('today').waitFor()
  await expect.poll(() => page.title()).toBe('Shop')

  await agent.post('close', {}, session)
  await panel.getByRole('radio', { name: 'Good' }).check()
  await expect.poll(async () => (await eventsOf(session)).at(-1)).toMatchObject({ kind: 'rated', score: 4 })
})

test("a visitor survives loss of the frame's storage until sign-out", async () => {
  const page = await openShop()
  await startChat(page, 'Remember me')
  const { origins } = await page.context().storageState()
  const ownStorage = origins.filter(({ origin }) => origin === shop.origin)
  const nextDay = await open(shop.origin, { storageState: { cookies: [], origins: ownStorage } })
  await (await openWidget(nextDay)).getByRole('log').getByText('Remember me').waitFor()
  await nextDay.evaluate(() => new Promise(done => window.$everdesk?.push(['on', 'shutdown', done], ['shutdown'])))
  expect(await nextDay.evaluate(() => [localStorage.length, sessionStorage.length])).toEqual([0, 0])
})

test.each([
  ['upright', 'Pixel 7', VIEWPORT_TAG],
  ['on its side', 'Pixel 7 landscape', VIEWPORT_TAG],
  ['on a page that is too wide', 'Pixel 7', `${VIEWPORT_TAG}<div style="width:900px;height:9px"></div>`],
  ['on a page without a viewport tag', 'Pixel 7', ''],
])('the panel fills a phone %s, and Back closes it', async (_, device, html) => {
  const { viewport, hasTouch, isMobile } = devices[device] ?? {}
  const page = await openShop(html, { viewport, screen: viewport, hasTouch, isMobile })
  /** In the screen's pixels. */
  const boxOf = (selector: string) =>
    page.locator(selector).evaluate(element => {
      const { left, top, width, height } = element.getBoundingClientRect()
      const { scale } = visualViewport as VisualViewport
      return [left, top, width, height].map(length => Math.abs(Math.round(length * scale)))
    })
  const { width = 0, height = 0 } = viewport ?? {}
  await expect.poll(() => boxOf('button')).toEqual([width - 76, height - 76, 56, 56])
  await page.locator('button').dispatchEvent('click')
  await expect.poll(() => boxOf('iframe')).toEqual([0, 0, width, height])
  const panel = page.frameLocator('iframe')
  await panel.getByRole('button', { name: 'Send us a message' }).press('Enter')
  const sizes = () => panel.getByRole('textbox').evaluate(field => [innerWidth, getComputedStyle(field).fontSize])
  await expect.poll(sizes).toEqual([width, '16px'])
  await page.goBack()
  await page.getByRole('button', { name: 'Open chat' }).waitFor()
  await expect.poll(() => page.url()).toBe(`${shop.origin}/`)
})

test('images open in a viewer, which Escape closes before the panel', async () => {
  const page = await openShop()
  const { panel } = await startChat(page, 'Two photos')
  const buffer = await page.screenshot({ clip: { x: 0, y: 0, width: 200, height: 100 } })
  const chooser = page.waitForEvent('filechooser')
  await panel.getByRole('button', { name: 'Attach a file' }).click()
  await (await chooser).setFiles(['a.png', 'b.png'].map(name => ({ name, mimeType: 'image/png', buffer })))
  await panel.getByRole('button', { name: /b\.png/ }).waitFor()
  await panel.getByRole('button', { name: 'Send', exact: true }).click()
  await panel.getByRole('link', { name: 'Image: a.png' }).click()
  await panel.getByRole('dialog', { name: 'Image: a.png' }).waitFor()
  await page.keyboard.press('ArrowRight')
  await panel.getByRole('dialog', { name: 'Image: b.png' }).waitFor()
  await page.keyboard.press('Escape')
  await panel.getByRole('link', { name: 'Image: a.png' }).and(panel.locator(':focus')).waitFor()
  await expect.poll(() => page.getByRole('button', { name: 'Close chat' }).count()).toBe(1)
})

test('the chat link accepts a language and a text, and has no close button', async () => {
  const page = await open(`${site.base}widget/?site=demo&locale=zh-HK&text=From+a+QR+code`, {
    timezoneId: 'Asia/Hong_Kong',
  })
  await page.getByRole('button', { name: '傳送', exact: true }).click()
  const session = await sessionOf('From a QR code')
  await expect.poll(async () => (await page.getByRole('main').boundingBox())?.width).toBe(640)
  expect(await page.getByRole('button', { name: '關閉' }).count()).toBe(0)
  await expect.poll(() => factsOf(session)).toMatchObject({ language: 'zh-HK', timezone: 'Asia/Hong_Kong' })
})

async function factsOf(session: string) {
  const { facts } = await site.api<{ facts: { name: string; value: string }[] }>('GET', `conversations/${session}`)
  return Object.fromEntries(facts.map(({ name, value }) => [name, value]))
}

test("the demo shop uses the console's site and keeps its link clickable", async () => {
  const page = await open(`${site.base}demo/`, { viewport: { width: 1280, height: 720 } })
  await openWidget(page)
  await page.getByRole('link', { name: 'Open the console' }).click({ trial: true })
  await page.evaluate(() => localStorage.setItem('everdesk.console', JSON.stringify({ site: 'tents' })))
  await page.reload()
  await page.getByText('the site “tents”').waitFor()
  await expect.poll(() => page.locator('iframe').getAttribute('src')).toContain('site=tents')
})
