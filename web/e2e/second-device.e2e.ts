// A visitor's details survive a page load on a device that does not know them, so the answer is still emailed. They can
// correct their address, and each of their devices has their whole history.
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
let secret: string

beforeAll(async () => {
  await site.start(1, await smtp.start())
  await site.api('PUT', 'mail', { on: true, base_url: site.base, missed_after_s: 2 })
  secret = (await site.api<{ secret: string }>('PUT', 'identity-keys/shop')).secret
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

const setStatus = (state: 'online' | 'away') => site.api('PUT', 'me/seat', { state })

async function expectAnswerByEmail(session: string, address: string): Promise<void> {
  const find = (pattern: RegExp) =>
    until(`${address} gets ${pattern}`, WITHIN_MS, () =>
      smtp.emails.flatMap(({ to, data }) => (to === address && pattern.exec(textOf(data))) || []).at(0),
    )
  // An agent comes online and takes the conversation.
  const agent = new TestAgent([site.base], site.token)
  onTestFinished(() => agent.stop())
  const { agent: fern } = (await site.api<{ agent: { agent: string } }>('GET', 'me')).agent
  await setStatus('online')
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
  // The next visitor is asked for an address only if nobody is available.
  await setStatus('away')
  await expect
    .poll(() => site.api('GET', 'sites/demo/widget'), { timeout: WITHIN_MS })
    .toMatchObject({ available: false })
}

test("a user's second device knows the address that they saved, and the answer is emailed", async () => {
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

test('each chat from before a sign-in is in the history of another device, until it is unlinked', async () => {
  const identity = { hmac: { user: 'ivy', hash: createHmac('sha256', secret).update('ivy').digest('hex') } }
  const chats: string[] = []
  for (const [at, text] of ['Do you have a voucher?', 'Does it come in green?'].entries()) {
    const email = `guest${at}@example.org`
    const laptop = await openShop({ facts: { email } })
    const panel = await startConversation(laptop)
    await writeInWidget(panel, text)
    await panel.getByText('Delivered').waitFor()
    const session = await sessionWith(email)
    await site.api('POST', `conversations/${session}/close`, {})
    await laptop.evaluate(`$everdesk.push(['identify', ${JSON.stringify(identity)}])`)
    await until('the chat is linked', WITHIN_MS, async () => {
      return (await site.api<{ merged_into: string | null }>('GET', `conversations/${session}`)).merged_into
    })
    await laptop.context().close()
    chats.push(session)
  }

  const phone = await openShop({ identity })
  const panel = await openWidget(phone)
  await panel.getByRole('button', { name: 'Previous conversations' }).click()
  const listed = panel.getByRole('listitem')
  await expect
    .poll(() => listed.allTextContents(), { timeout: WITHIN_MS })
    .toEqual([expect.stringContaining('Does it come in green?'), expect.stringContaining('Do you have a voucher?')])
  await listed.last().getByRole('button').click()
  await panel.getByRole('log').getByText('This conversation has ended').waitFor()
  expect(await panel.getByRole('log').textContent()).toMatch(/voucher/)
  expect(await panel.getByRole('log').textContent()).not.toMatch(/green/)

  await site.api('DELETE', `customers/${chats[1]}/parent`)
  await expect
    .poll(() => site.api('GET', `conversations/${chats[1]}`), { timeout: WITHIN_MS })
    .toMatchObject({ merged_into: null })
  await phone.reload()
  await openWidget(phone)
  await panel.getByRole('button', { name: /Do you have a voucher/ }).waitFor()
  expect(await panel.getByRole('button', { name: 'Previous conversations' }).count()).toBe(0)
  expect(await panel.getByText('Does it come in green?').count()).toBe(0)
  expect(await panel.getByRole('alert').count()).toBe(0)
  await phone.context().close()
})

test('a visitor corrects their address on a phone, and page data does not replace it', async () => {
  const phone = await openShop({}, { viewport: { width: 320, height: 568 } })
  const panel = await startConversation(phone)
  await writeInWidget(panel, 'Is the stove in stock?')
  const field = panel.getByLabel('Get our reply by email')
  await field.fill('ada@exmple.org')
  await field.press('Enter')
  const session = await sessionWith('ada@exmple.org')

  await panel.getByText("We'll reply to ada@exmple.org").waitFor()
  await panel.getByRole('button', { name: 'Change', exact: true }).click()
  expect(await field.inputValue()).toBe('ada@exmple.org')
  await field.fill('ada@example')
  await field.press('Enter')
  await panel.getByText('Enter a valid email address').waitFor()
  await field.fill('ada@example.com')
  await panel.getByRole('button', { name: 'Save' }).click()
  await panel.getByText("We'll reply to ada@example.com").waitFor()
  await sessionWith('ada@example.com')

  await phone.reload()
  await phone.evaluate(`$everdesk.push(['update', { facts: { email: 'page@example.org' } }])`)
  await openWidget(phone)
  await panel.getByRole('button', { name: 'More', exact: true }).click()
  await panel.getByRole('menuitem', { name: 'Change email address' }).click()
  await expect.poll(() => field.inputValue(), { timeout: WITHIN_MS }).toBe('ada@example.com')
  await field.fill('ada@example.org')
  await field.press('Enter')
  expect(await sessionWith('ada@example.org')).toBe(session)
  await phone.context().close()
  await expectAnswerByEmail(session, 'ada@example.org')
  expect(smtp.emails.filter(({ to }) => /exmple|example\.com|page@/.test(to))).toEqual([])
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
