// Tests the loader on third-party pages. These tests need no node.
import { readFileSync } from 'node:fs'
import { resolve } from 'node:path'
import type { Browser, Page } from 'playwright-core'
import { afterAll, beforeAll, beforeEach, expect, test } from 'vitest'
import { launch, openPage } from '../e2e/browser.ts'
import { TestProxy } from '../e2e/proxy.ts'

const STRICT = "default-src 'none'; style-src 'self'; require-trusted-types-for 'script'; trusted-types 'none'"

let browser: Browser
/** Serves the chat from a different origin than the host page, under a subpath. */
let chat: TestProxy
let host: TestProxy

beforeAll(async () => {
  browser = await launch()
  chat = await TestProxy.start('/desk/')
  host = await TestProxy.start()
})

beforeEach(() => {
  chat.pages = {
    '/desk/v1/sites/demo/widget': { headers: { 'Content-Type': 'application/json' }, body: '{"open":true}' },
  }
})

afterAll(async () => {
  await browser?.close()
  chat?.stop()
  host?.stop()
})

const snippet = (boot = '["boot",{site:"demo"}]') =>
  `<script nonce="n">window.$everdesk=window.$everdesk||[];$everdesk.push(${boot})</script>
   <script async src="${chat.origin}/desk/widget.js"></script>`

async function visit(body: string, policy = ''): Promise<{ page: Page; errors: string[] }> {
  const headers = policy ? { 'Content-Security-Policy': policy } : undefined
  host.pages['/'] = { body: `<!doctype html><title>Shop</title>${body}`, headers }
  const opened = await openPage(await browser.newContext())
  await opened.page.goto(host.origin)
  return opened
}

const bubble = (page: Page) => page.getByRole('button', { name: 'Open chat' })

test('the bubble opens the panel and gets the focus back', async () => {
  const { page, errors } = await visit(snippet())
  await bubble(page).click()
  const panel = page.frameLocator('iframe')
  await panel.getByRole('button', { name: 'Send us a message' }).waitFor()
  await panel.locator('body').press('Escape')
  await bubble(page).waitFor()
  await expect
    .poll(() => page.evaluate(() => document.activeElement?.shadowRoot?.activeElement?.tagName))
    .toBe('BUTTON')
  expect(errors).toEqual([])
})

test('the link in an email opens the panel, and leaves no parameter in the URL', async () => {
  const { page } = await visit(snippet())
  await page.goto(`${host.origin}/?q=a%20b&everdesk_chat=open#/cart`)
  await page.frameLocator('iframe').getByRole('button', { name: 'Send us a message' }).waitFor()
  expect(await page.evaluate(() => location.href)).toBe(`${host.origin}/?q=a%20b#/cart`)
})

test('nothing is stored before the visitor acts', async () => {
  const { page } = await visit(snippet())
  await bubble(page).click()
  await page.frameLocator('iframe').getByRole('button', { name: 'Send us a message' }).waitFor()
  const frame = page.frames().find(each => each.url().includes('/widget/'))
  const stored = await frame?.evaluate(async () => {
    const rows: unknown[] = []
    for (const { name = '' } of await indexedDB.databases()) {
      const database = await new Promise<IDBDatabase>(resolve => {
        const opening = indexedDB.open(name)
        opening.onsuccess = () => resolve(opening.result)
      })
      for (const table of database.objectStoreNames) {
        const all = database.transaction(table).objectStore(table).getAll()
        rows.push(...(await new Promise<unknown[]>(resolve => (all.onsuccess = () => resolve(all.result)))))
      }
    }
    return [...rows, ...Object.keys(localStorage), ...Object.keys(sessionStorage), document.cookie].filter(Boolean)
  })
  expect(stored).toEqual([])
})

test('the loader works under a strict Content-Security-Policy', async () => {
  const policy = `${STRICT}; script-src 'nonce-n' ${chat.origin}; frame-src ${chat.origin}`
  const { page, errors } = await visit(snippet(), policy)
  await bubble(page).click()
  await page.frameLocator('iframe').getByRole('button', { name: 'Send us a message' }).waitFor()
  const size = () =>
    bubble(page)
      .or(page.getByRole('button', { name: /Close chat/ }))
      .boundingBox()
  await expect.poll(size).toMatchObject({ width: 56, height: 56 })
  expect(errors).toEqual([])
})

test('two snippets before the body create only one bubble', async () => {
  const { page } = await visit(`${snippet()}${snippet()}<body><p>late</p>`)
  await bubble(page).waitFor()
  await page.waitForTimeout(300)
  expect(await bubble(page).count()).toBe(1)
})

test("the host's styles and globals are isolated from the chat", async () => {
  const aggressiveStyles =
    '<style>*{--color:red;--ink:red;display:none!important;all:unset!important}button{width:1px!important}</style>'
  const { page } = await visit(
    `<script>window.before=new Set(Object.getOwnPropertyNames(window))</script>${aggressiveStyles}${snippet()}`,
  )
  await bubble(page).waitFor()
  await expect.poll(() => bubble(page).boundingBox()).toMatchObject({ width: 56, height: 56 })
  const colors = () =>
    bubble(page).evaluate(button => [getComputedStyle(button).backgroundColor, getComputedStyle(button).color])
  await expect.poll(colors).toEqual(['rgb(15, 107, 79)', 'rgb(255, 255, 255)'])
  const added = await page.evaluate(() => {
    const { before } = window as unknown as { before: Set<string> }
    return Object.getOwnPropertyNames(window).filter(name => !before.has(name) && name !== 'before')
  })
  expect(added).toEqual(['$everdesk'])
})

test('the loader works with libraries that patch built-in prototypes', async () => {
  const legacyLibrary = `<script>
    Array.prototype.toJSON = function () { return 'of an old library' }
    Object.prototype.each = Array.prototype.first = function () { throw Error('an old library') }
    window.$ = window.jQuery = function () {}
  </script>`
  const { page, errors } = await visit(`${legacyLibrary}${snippet('["boot",{site:"demo",facts:{plan:"pro"}}]')}`)
  await bubble(page).click()
  await page.frameLocator('iframe').getByRole('button', { name: 'Send us a message' }).waitFor()
  expect(errors).toEqual([])
})

test('the widget works on a page inside a frame', async () => {
  host.pages['/inner'] = { body: `<!doctype html><title>Shop</title>${snippet()}` }
  const { page } = await visit('<iframe src="/inner" style="width:500px;height:700px"></iframe>')
  const inner = page.frameLocator('iframe')
  await inner.getByRole('button', { name: 'Open chat' }).click()
  await inner.frameLocator('iframe').getByRole('button', { name: 'Send us a message' }).waitFor()
})

test('a single-page app reports page views when its URL changes', async () => {
  const spyScript = `<script>
    window.posted = []
    const post = MessagePort.prototype.postMessage
    MessagePort.prototype.postMessage = function (message) { posted.push(message); return post.call(this, message) }
  </script>`
  const { page } = await visit(`${spyScript}${snippet()}`)
  await bubble(page).click()
  await page.frameLocator('iframe').getByRole('button', { name: 'Send us a message' }).waitFor()
  await page.evaluate(() => history.pushState(null, '', '/tents/ridgeline'))
  const visits = () =>
    page.evaluate(() => {
      const { posted } = window as unknown as { posted: [string, { url: string }][] }
      return posted.flatMap(([kind, { url }]) => (kind === 'visit' ? [url] : []))
    })
  await expect.poll(visits).toEqual([`${host.origin}/`, `${host.origin}/tents/ridgeline`])
})

test('commands and events work, including those queued before loading', async () => {
  const { page } = await visit(
    `<script nonce="n">window.received=[]</script>${snippet(
      '["boot",{site:"demo"}],["on","open",()=>received.push("open")],["on","ready",()=>received.push("ready")],["open"]',
    )}`,
  )
  await page.waitForFunction(() => (window as unknown as { received: string[] }).received.length === 2)
  await page.evaluate(() => window.$everdesk?.push(['close'], ['hide']))
  await expect.poll(() => bubble(page).count()).toBe(0)
  await page.evaluate(() => window.$everdesk?.push(['show'], ['toggle']))
  await page.frameLocator('iframe').getByRole('button', { name: 'Send us a message' }).waitFor()
  await page.evaluate(() => window.$everdesk?.push(['shutdown']))
  await page.waitForFunction(() => !document.documentElement.lastElementChild?.shadowRoot)
})

test('the npm package loads the script once and can remove listeners', async () => {
  const module = readFileSync(resolve(import.meta.dirname, '../npm/index.js'), 'utf8')
  host.pages['/widget-module.js'] = { headers: { 'Content-Type': 'text/javascript' }, body: module }
  const { page } = await visit(`<script type="module">
    import { boot, everdesk, on } from '/widget-module.js'
    window.received = []
    boot('${chat.origin}/desk', { site: 'demo' })
    boot('${chat.origin}/desk', { site: 'demo' })
    const stop = on('open', () => { window.received.push('open'); stop() })
    everdesk('open')
  </script>`)
  await page.frameLocator('iframe').getByRole('button', { name: 'Send us a message' }).waitFor()
  await page.evaluate(() => window.$everdesk?.push(['close'], ['open']))
  await expect.poll(() => page.evaluate(() => (window as unknown as { received: string[] }).received)).toEqual(['open'])
  await expect.poll(() => page.locator('script[src$="widget.js"]').count()).toBe(1)
})

const LOG_ERRORS = '["on","error",({reason})=>document.title=reason]'

test('a page that may not embed the panel gives up after three tries', async () => {
  chat.pages['/desk/widget/'] = { headers: { 'Content-Security-Policy': "frame-ancestors 'none'" }, body: 'Panel' }
  host.pages['/'] = {
    body: `<!doctype html><title>Shop</title>${snippet(`["boot",{site:"demo"}],["open"],${LOG_ERRORS}`)}`,
  }
  const { page } = await openPage(await browser.newContext())
  let tries = 0
  page.on('request', request => {
    if (request.url().includes('/widget/?')) tries++
  })
  await page.clock.install()
  await page.goto(host.origin)
  await page.locator('button').waitFor({ state: 'attached' })
  expect(await page.locator('button:visible, iframe:visible').count()).toBe(0)
  await expect.poll(() => page.clock.runFor(5000).then(() => page.title()), { timeout: 20_000 }).toBe('unavailable')
  await expect.poll(async () => [tries, await page.locator('iframe').count()]).toEqual([3, 0])
})

test('a browser that is too old gets no bubble and no frame', async () => {
  const { page } = await visit(
    `<script>delete window.structuredClone</script>${snippet(`["boot",{site:"demo"}],${LOG_ERRORS}`)}`,
  )
  await expect.poll(() => page.title()).toBe('unsupported_browser')
  expect(await page.locator('button, iframe').count()).toBe(0)
})

test("the bubble waits for the site's color, and boot options place and label it", async () => {
  const { page } = await openPage(await browser.newContext({ viewport: { width: 800, height: 600 } }))
  await page.route('**/v1/sites/demo/widget', async route => {
    await page.locator('button').waitFor({ state: 'attached' })
    await route.fulfill({ json: { appearance: { color: '#ff8800' } } })
  })
  const boot = '["boot",{site:"demo",corner:"left",offsetX:8,offsetY:100,label:"Help"}]'
  host.pages['/'] = { body: `<!doctype html><title>Shop</title>${snippet(boot)}` }
  await page.goto(host.origin)
  const labeled = page.getByRole('button', { name: 'Help: Open chat' })
  await expect.poll(() => labeled.evaluate(button => getComputedStyle(button).backgroundColor)).toBe('rgb(255, 136, 0)')
  await expect.poll(() => labeled.boundingBox()).toMatchObject({ x: 8, y: 600 - 100 - 56 })
})
