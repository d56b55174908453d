// The chat page in an app. A fake app answers through the objects that real web views inject.
import { createHmac, randomUUID } from 'node:crypto'
import type { Page } from 'playwright-core'
import { afterAll, beforeAll, expect, test } from 'vitest'
import type { SessionEvent } from '../protocol/frames.ts'
import { removeDemoBot } from './demo-bot.ts'
import { TestSite, WITHIN_MS } from './test-site.ts'

/** Each script installs one platform's bridge on top of `toApp`, and `fromApp` for the other direction. */
const BRIDGES = {
  ios: 'window.webkit = { messageHandlers: { everdesk: { postMessage: toApp } } }',
  'android interface': 'window.everdesk = { postMessage: toApp }',
  'android listener': `window.everdesk = Object.assign(new EventTarget(), { postMessage: toApp })
    window.fromApp = command => everdesk.dispatchEvent(new MessageEvent('message', { data: JSON.stringify(command) }))`,
  'react native': 'window.ReactNativeWebView = { postMessage: toApp }',
}

const site = new TestSite()
let secret: string

beforeAll(async () => {
  await site.start(3)
  await removeDemoBot(site.base, site.token)
  secret = (await site.api<{ secret: string }>('PUT', 'identity-keys/app')).secret
})
afterAll(() => site.stop())

function tokenOf(sub: string, expiresInS = 600): string {
  const claims = { sub, aud: 'demo', jti: randomUUID(), exp: Math.floor(Date.now() / 1000) + expiresInS }
  const signed = [{ alg: 'HS256' }, claims]
    .map(part => Buffer.from(JSON.stringify(part)).toString('base64url'))
    .join('.')
  return `${signed}.${createHmac('sha256', secret).update(signed).digest('base64url')}`
}

class FakeApp {
  page!: Page
  /** Null is a guest. While it is undefined, the app does not answer. */
  user: string | null | undefined
  /** How many of the next tokens have expired. */
  expiredTokens = 0
  events: { event: string; detail?: { count?: number; reason?: string; url?: string } }[] = []
  /** The logins that the node has given to this device. */
  logins: { visitor: string; session: string; token: string }[] = []

  static async start(platform: keyof typeof BRIDGES, user: string | null): Promise<FakeApp> {
    const app = new FakeApp()
    app.user = user
    const phone = { viewport: { width: 390, height: 844 }, isMobile: true, hasTouch: true, locale: 'en-US' }
    const context = await site.browser.newContext(phone)
    context.setDefaultTimeout(WITHIN_MS)
    await context.exposeFunction('toApp', (json: string) => app.#receive(json))
    await context.addInitScript(`window.fromApp = command => (window.$everdesk ??= []).push(command)
      ${BRIDGES[platform]}`)
    context.on('response', async response => {
      if (response.ok() && response.url().endsWith('/visitors')) app.logins.push(await response.json())
    })
    app.page = await context.newPage()
    await app.page.goto(`${site.base}widget/?site=demo&app=1`)
    return app
  }

  async #receive(json: string) {
    const message = JSON.parse(json)
    this.events.push(message)
    // The page may be gone by now.
    if (message.event === 'identity:requested') await this.identify().catch(() => {})
  }

  async identify(): Promise<void> {
    if (this.user === undefined) return
    const isExpired = this.expiredTokens > 0
    if (isExpired) this.expiredTokens--
    await this.command('identify', this.user && { token: tokenOf(this.user, isExpired ? -3600 : 600) })
  }

  async command(...command: unknown[]): Promise<void> {
    await this.page.evaluate(`void fromApp(${JSON.stringify(command)})`)
  }

  /** Closes the web view and opens a new one. Only the device's storage stays. */
  async reopen(): Promise<void> {
    const closing = this.page
    this.page = await closing.context().newPage()
    await closing.close()
    await this.page.goto(`${site.base}widget/?site=demo&app=1`)
  }

  get field() {
    return this.page.getByRole('textbox', { name: 'Write a message' })
  }

  async write(text: string): Promise<void> {
    await this.field.fill(text)
    await this.field.press('Enter')
    await this.sees(text)
  }

  async startConversation(text: string): Promise<string> {
    await this.page.getByRole('button', { name: 'Send us a message' }).click()
    await this.write(text)
    const session = this.logins.at(-1)?.session ?? ''
    await expect.poll(() => textsOf(session)).toEqual([text])
    return session
  }

  sees(text: string): Promise<void> {
    return this.page.getByRole('log').getByText(text).waitFor()
  }

  get unread(): number | undefined {
    return this.events.filter(({ event }) => event === 'unread').at(-1)?.detail?.count
  }

  count(name: string): number {
    return this.events.filter(({ event }) => event === name).length
  }

  /** All values in the page's database, as text. */
  stored(): Promise<string> {
    return this.page.evaluate(async () => {
      const result = <T>(request: IDBRequest<T>) =>
        new Promise<T>(resolve => request.addEventListener('success', () => resolve(request.result)))
      const database = await result(indexedDB.open('everdesk'))
      return JSON.stringify(await result(database.transaction('rows').objectStore('rows').getAll()))
    })
  }
}

async function textsOf(session: string): Promise<string[]> {
  const { events } = await site.api<{ events: SessionEvent[] }>('GET', `conversations/${session}/events?limit=200`)
  return events.flatMap(({ kind, from, text = '' }) => (kind === 'message' && from?.kind === 'visitor' ? [text] : []))
}

async function isValid(login: { token: string } | undefined): Promise<boolean> {
  const headers = { Authorization: `Bearer ${login?.token}` }
  return (await fetch(`${site.base}v1/visitors/transcript/status`, { headers })).status !== 401
}

async function reply(session: string, text: string): Promise<void> {
  const scopes = ['conversations:write']
  const { key } = await site.api<{ key: string }>('POST', 'keys', { name: randomUUID(), scopes })
  const headers = { 'Content-Type': 'application/json', Authorization: `Bearer ${key}` }
  const body = JSON.stringify({ text })
  expect((await fetch(`${site.base}v1/conversations/${session}/events`, { method: 'POST', headers, body })).ok).toBe(
    true,
  )
}

test.each(Object.keys(BRIDGES) as (keyof typeof BRIDGES)[])('%s: commands and events cross the bridge', async name => {
  const app = await FakeApp.start(name, `user of ${name}`)
  const session = await app.startConversation('Where is my order?')
  await app.page.getByRole('button', { name: 'Close' }).click()
  await expect.poll(() => app.count('close')).toBe(1)
  const url = `${site.base}parcel`
  await reply(session, `It arrives tomorrow: ${url}`)
  await expect.poll(() => app.unread).toBe(1)
  await app.command('open')
  await expect.poll(() => app.unread).toBe(0)
  await app.page.getByRole('log').locator(`a[href="${url}"]`).click()
  await expect.poll(() => app.events.find(({ event }) => event === 'link')?.detail).toEqual({ url })
  await app.command('prefill', 'Thank you')
  await expect.poll(() => app.field.inputValue()).toBe('Thank you')
  expect(['ready', 'message:sent', 'message:received'].map(event => app.count(event))).toEqual([1, 1, 1])
  await app.page.context().close()
})

test('opening the chat 17 times keeps one login, and the other device', async () => {
  const tablet = await FakeApp.start('ios', 'cleo')
  const session = await tablet.startConversation('From the tablet')
  const phone = await FakeApp.start('android interface', 'cleo')
  for (let opening = 0; opening < 17; opening++) {
    await phone.sees('From the tablet')
    await phone.reopen()
  }
  await phone.sees('From the tablet')
  await tablet.write('Still here')
  await expect.poll(() => textsOf(session)).toEqual(['From the tablet', 'Still here'])
  expect([tablet.logins.length, phone.logins.length]).toEqual([1, 1])

  phone.user = null
  await phone.command('shutdown')
  await expect.poll(() => phone.count('shutdown')).toBe(1)
  expect([await isValid(phone.logins[0]), await isValid(tablet.logins[0])]).toEqual([false, true])
  await phone.startConversation('From a guest')
  expect(await phone.stored()).not.toContain('cleo')
  for (const app of [tablet, phone]) await app.page.context().close()
})

test('the page says that chat is unavailable until a silent app answers', async () => {
  const app = await FakeApp.start('ios', null)
  await app.page.getByRole('button', { name: 'Send us a message' }).waitFor()
  app.user = undefined
  await app.reopen()
  const notice = app.page.getByText('Chat is unavailable right now.')
  await notice.waitFor({ state: 'attached' })
  expect(await notice.isVisible()).toBe(false)
  await notice.waitFor()
  // The page has just repeated its request by itself, so the next one comes from the button.
  await expect.poll(() => app.count('identity:requested'), { timeout: WITHIN_MS }).toBeGreaterThan(2)
  app.user = 'hana'
  const requests = app.count('identity:requested')
  await app.page.getByRole('button', { name: 'Try again' }).click()
  await expect.poll(() => app.count('identity:requested'), { timeout: 5000 }).toBeGreaterThan(requests)
  await app.startConversation('It works again')
  await app.page.context().close()
})

test('a double tap on the close button closes once', async () => {
  const app = await FakeApp.start('react native', 'emil')
  await app.page.getByRole('button', { name: 'Send us a message' }).waitFor()
  await app.page.getByRole('button', { name: 'Close' }).dblclick()
  // The panel reports taps and events through one channel, so this event follows both taps.
  await app.command('send', 'Hello')
  await expect.poll(() => app.count('message:sent'), { timeout: WITHIN_MS }).toBe(1)
  expect(app.count('close')).toBe(1)
  await app.command('open')
  await expect.poll(() => app.count('open')).toBe(1)
  await app.page.context().close()
})

test('a sign-out while offline reloads later, and a late token does not undo it', async () => {
  const app = await FakeApp.start('react native', 'finn')
  await app.startConversation('Only from Finn')
  app.user = undefined
  await app.page.context().setOffline(true)
  await app.command('shutdown')
  await expect.poll(() => app.count('shutdown'), { timeout: WITHIN_MS }).toBe(1)
  await app.page.context().setOffline(false)
  await expect.poll(() => app.count('identity:requested'), { timeout: WITHIN_MS }).toBe(2)

  await app.command('identify', { token: tokenOf('finn') })
  await expect.poll(() => app.count('identity:requested')).toBeGreaterThan(2)
  expect(app.logins).toHaveLength(1)
  app.user = 'gail'
  await app.identify()
  await app.startConversation('From Gail')
  expect(app.logins).toHaveLength(2)
  await app.page.context().close()
})

test('the chat takes no message without a bridge or a valid token', async () => {
  const page = await site.open(`/desk/widget/?site=demo&app=1#token=${tokenOf('dora')}`)
  await page.getByRole('alert').getByText('This chat link has expired').waitFor()
  await page.context().close()

  const app = await FakeApp.start('ios', null)
  await app.page.getByRole('button', { name: 'Send us a message' }).waitFor()
  app.user = 'dora'
  app.expiredTokens = Number.POSITIVE_INFINITY
  await app.identify()
  await app.page.getByRole('alert').getByText('Sign in to chat with us.').waitFor()
  expect(app.logins).toHaveLength(1)
  app.expiredTokens = 0
  await app.identify()
  await app.startConversation('Signed in at last')
  await app.page.context().close()
})

test('a reload, an expired token, another user and a killed leader lose and leak nothing', async () => {
  const app = await FakeApp.start('react native', 'ann')
  const ann = await app.startConversation('apples')
  const sent = ['apples']
  const writeOffline = async (text: string) => {
    site.proxy.upgrades = 'refuse'
    await app.page.route(/\/v1\/(sse|poll)/, route => route.abort())
    site.proxy.dropConnections()
    await app.write(text)
    await expect.poll(() => app.stored()).toContain(text)
    expect(await textsOf(ann)).toEqual(sent)
    sent.push(text)
  }
  const reconnect = async () => {
    site.proxy.upgrades = 'pass'
    await app.page.unrouteAll()
  }

  // A reload shows nothing until the app names its user, and then needs no valid token.
  await writeOffline('apricots')
  await app.field.fill('A draft')
  await expect.poll(() => app.stored()).toContain('A draft')
  app.user = undefined
  await app.page.reload()
  await reconnect()
  await app.page.getByRole('button', { name: 'Close' }).waitFor()
  expect(await app.page.content()).not.toMatch(/apples|apricots|A draft/)
  app.user = 'ann'
  app.expiredTokens = 1
  await app.identify()
  await expect.poll(() => textsOf(ann)).toEqual(sent)
  expect(await app.field.inputValue()).toBe('A draft')
  expect(app.logins).toHaveLength(1)

  // The login is revoked, and the app's first answer has expired.
  await writeOffline('almonds')
  await site.api('DELETE', `visitors/${app.logins[0]?.visitor}/logins`)
  app.expiredTokens = 1
  await reconnect()
  await expect.poll(() => textsOf(ann), { timeout: 30_000 }).toEqual(sent)
  expect(app.events).toContainEqual({ event: 'error', detail: { reason: 'identity_refused' } })
  expect(app.logins.map(({ session }) => session)).toEqual([ann, ann])

  // Another user takes over the web view while a message is unsent.
  await writeOffline('avocados')
  app.user = 'bob'
  await app.identify()
  await app.page.getByRole('button', { name: 'Send us a message' }).waitFor()
  const eventsBefore = app.events.length
  await reply(ann, 'Only for Ann')
  await reconnect()
  const bob = await app.startConversation('bananas')
  await expect.poll(() => textsOf(ann), { timeout: 30_000 }).toEqual(sent)
  await expect.poll(() => isValid(app.logins[1])).toBe(false)
  const seen = [await app.page.content(), await app.stored(), JSON.stringify(app.events.slice(eventsBefore))]
  expect(seen.join()).not.toMatch(new RegExp([...sent, 'Only for Ann', ann].join('|')))

  // The leader dies between two messages.
  await app.write('berries')
  site.cluster.killLeaderOf(bob)
  await app.write('beets')
  await expect.poll(() => textsOf(bob), { timeout: 30_000 }).toEqual(['bananas', 'berries', 'beets'])
  await reply(bob, 'All three are in stock.')
  await app.sees('All three are in stock.')
  expect(app.logins).toHaveLength(3)
  expect((await site.api<{ identity: { user: string } }>('GET', `conversations/${bob}`)).identity.user).toBe('bob')
})
