// A visitor's details survive a page load on a device that does not know them, so the answer is still emailed.
import { createHmac } from 'node:crypto'
import type { Page } from 'playwright-core'
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import { TestAgent } from './agent.ts'
import { until } from './cluster.ts'
import { TestProxy } from './proxy.ts'
import { SmtpServer, textOf } from './smtp.ts'
import { openWidget, startConversation, TestSite, WITHIN_MS, writeInWidget } from './test-site.ts'

const site = new TestSite()
const smtp = new SmtpServer()
let shop: TestProxy

beforeAll(async () => {
  await site.start(1, await smtp.start())
  await site.api('PUT', 'mail', { on: true, base_url: site.base, missed_after_s: 2 })
  shop = await TestProxy.start()
})
afterAll(async () => {
  shop?.stop()
  await site.stop()
  smtp.stop()
})

type Options = Parameters<TestSite['browser']['newContext']>[0]

/** Opens the shop in a new browser profile. */
async function openShop(boot: object, options?: Options): Promise<Page> {
  const commands = JSON.stringify([['boot', { site: 'demo', ...boot }]])
  shop.pages['/'] = {
    body: `<!doctype html><script>$everdesk=${commands}</script><script async src="${site.base}widget.js"></script>`,
  }
  const context = await site.browser.newContext({ locale: 'en-US', timezoneId: 'Europe/London', ...options })
  context.setDefaultTimeout(WITHIN_MS)
  const page = await context.newPage()
  await page.goto(shop.origin)
  return page
}

function sessionWith(email: string): Promise<string> {
  return until(`the inbox has ${email}`, WITHIN_MS, async () => {
    const { lines } = await site.api<{ lines: { session: string; email?: string }[] }>('GET', 'inbox')
    return lines.find(line => line.email === email)?.session
  })
}

/** Waits until the page in Tokyo has reported its own facts, and returns all of the session's. */
function factsAfterPageLoad(session: string): Promise<Record<string, string>> {
  return until('the page has sent its facts', WITHIN_MS, async () => {
    const { facts } = await site.api<{ facts: { name: string; value: string }[] }>('GET', `conversations/${session}`)
    const values = Object.fromEntries(facts.map(({ name, value }) => [name, value]))
    return values.timezone === 'Asia/Tokyo' ? values : undefined
  })
}

async function expectAnswerByEmail(session: string, address: string): Promise<void> {
  const find = (pattern: RegExp) =>
    until(`${address} gets ${pattern}`, WITHIN_MS, () =>
      smtp.emails.flatMap(({ to, data }) => (to === address && pattern.exec(textOf(data))) || []).at(0),
    )
  // An agent comes online and takes the conversation.
  const agent = new TestAgent([site.base], site.token)
  onTestFinished(() => agent.stop())
  const { agent: fern } = (await site.api<{ agent: { agent: string } }>('GET', 'me')).agent
  await expect
    .poll(() => site.api('POST', `conversations/${session}/transfer`, { agent: fern }).then(() => true), {
      timeout: WITHIN_MS,
    })
    .toBe(true)
  await site.api('POST', `conversations/${session}/events`, { text: 'It ships on Monday' })
  // A typed address is confirmed first.
  const confirmed = await fetch(site.base + (await find(/v1\/confirm\/\S+/)), { method: 'POST' })
  expect(confirmed.status).toBe(200)
  await find(/It ships on Monday/)
}

test("a user's second device knows the address that they saved, and the answer is emailed", async () => {
  const { secret } = await site.api<{ secret: string }>('PUT', 'identity-keys/shop')
  const identity = { hmac: { user: 'gus', hash: createHmac('sha256', secret).update('gus').digest('hex') } }
  const laptop = await openShop({ identity, facts: { plan: 'pro' } })
  const panel = await startConversation(laptop)
  await writeInWidget(panel, 'Where is my parcel?')
  await panel.getByLabel('Get our reply by email').fill('gus@example.org')
  await laptop.keyboard.press('Enter')
  const session = await sessionWith('gus@example.org')
  await laptop.context().close()

  const phone = await openShop({ identity }, { timezoneId: 'Asia/Tokyo' })
  expect(await factsAfterPageLoad(session)).toMatchObject({ email: 'gus@example.org', plan: 'pro' })
  const phonePanel = await openWidget(phone)
  await phonePanel.getByText("We'll reply to gus@example.org").waitFor()
  await phonePanel.getByRole('button', { name: 'More', exact: true }).click()
  const asked = phone.waitForResponse(/visitors\/transcript\?.*zone=Asia%2FTokyo/)
  await phonePanel.getByRole('menuitem', { name: 'Transcript', exact: true }).click()
  expect((await asked).status()).toBe(200)
  await phone.context().close()
  await expectAnswerByEmail(session, 'gus@example.org')
})

test("a message left after hours is answered by email after the browser clears the frame's storage", async () => {
  const days = [{ date: '2099-01-01', open: [{ from: '09:00', to: '18:00' }] }]
  await site.api('PUT', 'rules', { hours: { zone: 'UTC', days } })
  await expect.poll(() => site.api('GET', 'sites/demo/widget'), { timeout: WITHIN_MS }).toMatchObject({ open: false })
  const evening = await openShop({})
  const panel = await openWidget(evening)
  await panel.getByRole('button', { name: 'Leave a message' }).click()
  await panel.getByLabel('Name').fill('Fay')
  await panel.getByLabel('Email').fill('fay@example.org')
  await panel.getByLabel('Message').fill('Is the tent in stock?')
  await panel.locator('[type=submit]').click()
  const session = await sessionWith('fay@example.org')
  const origins = (await evening.context().storageState()).origins.filter(({ origin }) => origin === shop.origin)
  await evening.context().close()

  const morning = await openShop({}, { storageState: { cookies: [], origins }, timezoneId: 'Asia/Tokyo' })
  expect(await factsAfterPageLoad(session)).toMatchObject({ name: 'Fay', email: 'fay@example.org' })
  await morning.context().close()
  await expectAnswerByEmail(session, 'fay@example.org')
})
