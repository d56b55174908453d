// The widget shows a visitor all of their own messages, and nobody else's.
import { createHmac } from 'node:crypto'
import type { Page } from 'playwright-core'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { TestAgent } from './agent.ts'
import { until } from './cluster.ts'
import { openWidget, TestSite, WITHIN_MS, writeInWidget } from './test-site.ts'

const site = new TestSite()
let agent: TestAgent
let identityKey: Buffer

beforeAll(async () => {
  await site.start()
  await site.api('PUT', 'seats/a1', { capacity: 20, teams: [] })
  await site.api('PUT', 'triggers/welcome', { text: 'Can we help?', when: [{ fact: 'page', matches: ['*/welcome'] }] })
  site.addShopPage('/welcome')
  identityKey = Buffer.from((await site.api<{ secret: string }>('PUT', 'identity-keys/page')).secret, 'base64url')
  agent = new TestAgent([site.base], site.token)
})
afterAll(async () => {
  agent?.stop()
  await site.stop()
})

async function startChat(text: string, path = '/'): Promise<Page> {
  const page = await site.open(path)
  await write(page, text)
  return page
}

/** Starts a new conversation, and returns its session. */
async function write(page: Page, text: string): Promise<string> {
  const panel = await openWidget(page)
  await panel.getByRole('button', { name: 'Send us a message' }).click()
  await writeInWidget(panel, text)
  return sessionOf(text)
}

const sessionOf = (text: string) =>
  until(`the agent has "${text}"`, WITHIN_MS, () => agent.received.find(event => event.text === text)?.session)

const SHUTDOWN_LINK = `<a href="/" onclick="$everdesk.push(['shutdown'])">Log out</a>`
const LOGOUT_PAGE_LINK = '<a href="/logout">Log out</a>'

test.each([
  ['a link that calls shutdown', SHUTDOWN_LINK, ''],
  ['a page that calls shutdown and redirects', LOGOUT_PAGE_LINK, ''],
  ['an identified user follows that link', SHUTDOWN_LINK, 'user-ann'],
  ['an identified user opens that page', LOGOUT_PAGE_LINK, 'user-bob'],
])('the next visitor gets a new chat after %s', async (name, link, user) => {
  const hash = createHmac('sha256', identityKey).update(user).digest('hex')
  site.addShopPage('/account', link, user && JSON.stringify(['identify', { hmac: { user, hash } }]))
  site.addShopPage('/logout', `<script>onload = () => location.replace('/')</script>`, '["shutdown"]')
  const page = await startChat(`Before ${name}`, '/account')
  const before = await sessionOf(`Before ${name}`)
  if (user) expect(JSON.stringify(await site.api('GET', `conversations/${before}`))).toContain(user)
  await page.getByRole('link', { name: 'Log out' }).click()
  await page.waitForURL(`${site.proxy.origin}/`)
  const session = await write(page, `After ${name}`)
  expect(session).not.toBe(before)
  // The logout is finished, so it does not also end the new visitor's chat.
  await page.reload()
  await (await openWidget(page)).getByRole('log').getByText(`After ${name}`).waitFor()
  expect(await page.frameLocator('iframe').getByText(`Before ${name}`).count()).toBe(0)
  await page.context().close()
})

test('the chat stays on screen when a user with older conversations signs in', async () => {
  const identity = { hmac: { user: 'cy', hash: createHmac('sha256', identityKey).update('cy').digest('hex') } }
  site.addShopPage('/cy', '', JSON.stringify(['identify', identity]))
  const earlier = await startChat('Last week', '/cy')
  const session = await sessionOf('Last week')
  await agent.post('close', {}, session)
  await earlier.context().close()
  const page = await startChat('My new question')
  await page.evaluate(proof => window.$everdesk?.push(['identify', proof]), identity)
  await expect.poll(() => site.api('GET', `conversations/${session}`)).toMatchObject({ state: 'open' })
  await agent.post('events', { text: 'Welcome back' }, session)
  const log = page.frameLocator('iframe').getByRole('log')
  await log.getByText('Welcome back').waitFor()
  await log.getByText('My new question').waitFor()
  expect(await log.getByText('Last week').count()).toBe(0)
  await page.context().close()
})

test("a page whose token is refused does not show the previous user's chat", async () => {
  const identityOf = (user: string) => ({
    hmac: { user, hash: createHmac('sha256', identityKey).update(user).digest('hex') },
  })
  site.addShopPage('/alice', '', JSON.stringify(['identify', identityOf('alice')]))
  site.addShopPage('/expired', '', JSON.stringify(['identify', { hmac: { user: 'dan', hash: '00' } }]))
  const page = await startChat('From Alice', '/alice')
  await page.goto(`${site.proxy.origin}/expired`)
  const panel = await openWidget(page)
  await panel.getByText('Chat is unavailable right now').waitFor()
  expect(await panel.getByText('From Alice').count()).toBe(0)
  await page.evaluate(proof => window.$everdesk?.push(['identify', proof], ['send', 'From Dan']), identityOf('dan'))
  expect(await sessionOf('From Dan')).not.toBe(await sessionOf('From Alice'))
  await page.context().close()
})

test('a logout stays pending while the browser cannot open its database', async () => {
  const page = await startChat('Before the database failed')
  await page.addInitScript(() => {
    if (top?.location.search === '?no-database') indexedDB.open = () => new EventTarget() as IDBOpenDBRequest
  })
  await page.goto(`${site.proxy.origin}/?no-database`)
  await page.evaluate(() => window.$everdesk?.push(['shutdown'], ['boot', { site: 'demo' }]))
  await write(page, 'While the database failed')
  await page.goto(site.proxy.origin)
  await (await openWidget(page)).getByRole('log').getByText('While the database failed').waitFor()
  await page.context().close()
})

test('shutdown emits an event, and a later boot creates a new visitor', async () => {
  const page = await startChat('First user')
  await page.evaluate(() => {
    const onShutdown = () => document.body.append('Logged out')
    window.$everdesk?.push(['on', 'shutdown', onShutdown], ['shutdown'], ['boot', { site: 'demo' }])
  })
  await page.getByText('Logged out').waitFor()
  expect(await write(page, 'Second user')).not.toBe(await sessionOf('First user'))
  await page.context().close()
})

test('U+2028 in a message does not break the event stream', async () => {
  site.proxy.upgrades = 'refuse'
  try {
    const page = await startChat('Over a stream')
    await agent.post('events', { text: 'One\u2028two\u2029three' }, await sessionOf('Over a stream'))
    await page.frameLocator('iframe').getByRole('log').getByText('three').waitFor()
    await page.context().close()
  } finally {
    site.proxy.upgrades = 'pass'
  }
})

test.each([
  ['?site=demo', ['demo']],
  ['', []],
  ['?site=demo&site=demo', []],
])('a framing page cannot name the site of /widget/%s', async (query, expected) => {
  site.proxy.pages['/blank'] = { body: '' }
  const page = await site.open('/blank')
  const requestedSites = new Set<string>()
  page.on('request', request => {
    const siteName = /\/v1\/sites\/([^/]+)/.exec(request.url())?.[1]
    if (siteName) requestedSites.add(siteName)
  })
  site.proxy.pages['/framing'] = {
    body: `<iframe src="${site.base}widget/${query}" width="400" height="600" onload="
      contentWindow.postMessage(['everdesk', { site: 'other' }], '*')
      contentWindow.postMessage('everdesk', '*', [new MessageChannel().port2])"></iframe>`,
  }
  await page.goto(`${site.proxy.origin}/framing`)
  await page
    .frameLocator('iframe')
    .getByText(/Send us a message|isn't set up/)
    .waitFor()
  expect([...requestedSites]).toEqual(expected)
  await page.context().close()
})

test.each([
  ['no trigger fires', false],
  ['even if a trigger has already fired', true],
])('an unread reply is shown first: %s', async (name, hasFired) => {
  const page = await startChat(name)
  const session = await sessionOf(name)
  // An open panel would stay open on the next page.
  await page.getByRole('button', { name: 'Close chat' }).click()
  await page.goto('about:blank')
  await agent.post('events', { text: 'Your refund is on its way' }, session)
  await agent.post('close', {}, session)
  let isOffered = false
  await page.routeWebSocket(/v1\/ws/, socket => {
    const server = socket.connectToServer()
    server.onMessage(message => {
      socket.send(message)
      if (!String(message).includes('"triggers":[{')) return
      isOffered = true
      // Simulate an older widget, which fires the trigger as soon as the node offers it.
      if (hasFired) server.send(JSON.stringify({ id: 9999, trigger: { session, trigger: 'welcome' } }))
    })
  })
  await page.goto(`${site.proxy.origin}/welcome`)
  await until('the node offers the trigger', WITHIN_MS, () => isOffered)
  await page.getByRole('button', { name: `Open chat (${hasFired ? 2 : 1})` }).click()
  await page.frameLocator('iframe').getByRole('log').getByText('Your refund is on its way').waitFor()
  const { events } = await site.api<{ events: { kind: string }[] }>('GET', `conversations/${session}/events`)
  expect(events.some(({ kind }) => kind === 'prompt')).toBe(hasFired)
  await page.context().close()
})
