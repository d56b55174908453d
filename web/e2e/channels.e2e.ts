// An admin connects channels, and an agent talks to visitors through them, on a real node.
import { createHmac } from 'node:crypto'
import type { Page } from 'playwright-core'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { openView } from './browser.ts'
import { until } from './cluster.ts'
import { replyField } from './desk.ts'
import { MockWechat } from './mock-wechat.ts'
import { axe, axeViolations } from './screens.ts'
import { SmtpServer } from './smtp.ts'
import { TestSite } from './test-site.ts'

const WINDOW_CLOSED = 45015

const site = new TestSite()
const wechat = new MockWechat()
const smtp = new SmtpServer()
beforeAll(async () => {
  await wechat.start()
  await site.start(1, ['--webhook-allow', '127.0.0.1/32', ...(await smtp.start())])
  site.proxy.servesDist = true
})
afterAll(async () => {
  wechat.stop()
  smtp.stop()
  await site.stop()
})

async function expectAccessible(page: Page, name: string) {
  await page.evaluate(axe)
  expect.soft(await axeViolations(page), name).toEqual([])
}

test("each setup tile opens its platform's form", async () => {
  const admin = await site.logIn('/desk/admin/#channels')
  const names = ['WeChat', 'WeCom', 'Feishu', 'Telegram', 'WhatsApp', 'API']
  const tiles = admin.getByRole('list', { name: 'Platform' }).getByRole('button')
  await expect.poll(() => tiles.locator('b').allTextContents()).toEqual(names)
  for (const [at, name] of names.entries()) {
    await tiles.nth(at).click()
    const sheet = admin.getByRole('dialog', { name: `Add channel · ${name}` })
    await sheet.getByLabel('Name', { exact: true }).waitFor()
    await admin.keyboard.press('Escape')
    await sheet.waitFor({ state: 'hidden' })
  }
  await admin.close()
})

test('WeChat replies count against the quota, and a failed one is resent', async () => {
  const admin = await site.logIn('/desk/admin/#channels')
  await admin.getByRole('button', { name: 'An official account' }).click()
  const sheet = admin.getByRole('dialog')
  await sheet.getByLabel('Name', { exact: true }).fill('松苔商城')
  await sheet.getByLabel('App ID').fill('wx0123456789abcdef')
  await sheet.getByLabel('App secret').fill('0123456789abcdef0123456789abcdef')
  const tokenField = sheet.getByLabel('Token', { exact: true })
  const token = await tokenField.inputValue()
  await sheet.getByText('Advanced').click()
  await sheet.getByLabel('Base URL').fill(wechat.url)
  // The second click must not reach Done, which replaces Save.
  await sheet.getByRole('button', { name: 'Save' }).click()
  await sheet.getByRole('button', { name: 'Done' }).hover()
  await admin.mouse.down({ clickCount: 2 })
  await admin.mouse.up({ clickCount: 2 })
  await sheet.getByRole('button', { name: 'Test connection' }).click()
  await sheet.getByText('The connection works').waitFor()
  await expect.poll(() => tokenField.inputValue()).toBe('')
  const callback = { token, url: await sheet.getByRole('figure', { name: 'Callback URL' }).locator('pre').innerText() }

  const agent = await site.logIn()
  await wechat.write(callback, 'Where is my tent?')
  await sheet.getByText('Last message:').waitFor()
  await agent.getByRole('option').filter({ hasText: 'WeChat' }).click()
  await agent.getByText('5 messages left').waitFor()
  await agent.getByText('松苔商城').waitFor()
  const message = (text: string) => agent.locator('.message').filter({ hasText: text })
  const reply = async (text: string, state: RegExp) => {
    await replyField(agent).fill(text)
    await replyField(agent).press('Enter')
    await message(text).getByText(state).waitFor()
  }
  await reply('It left today', /^Sent/)
  await agent.getByText('4 messages left').waitFor()

  wechat.errcode = WINDOW_CLOSED
  await reply('It arrives on Friday', /^Not delivered/)
  await sheet.getByRole('link', { name: 'Open conversation' }).waitFor()
  wechat.errcode = 0
  await agent.getByRole('button', { name: 'Resend' }).click()
  await message('It arrives on Friday').getByText(/^Sent/).waitFor()
  await agent.getByText('3 messages left').waitFor()

  for (const text of ['Third', 'Fourth', 'Fifth']) await reply(text, /^Sent/)
  await agent.getByText('No messages left').waitFor()
  await wechat.write(callback, 'Thank you')
  await agent.getByText('5 messages left').waitFor()
  await expect
    .poll(() => wechat.received)
    .toEqual(['It left today', 'It arrives on Friday', 'Third', 'Fourth', 'Fifth'])
})

test('an agent writes an email to a new customer', async () => {
  await site.api('PUT', 'channel-accounts/support', { platform: 'email', fields: { address: 'help@shop.example' } })
  const agent = await site.logIn('/desk/console/#customers')
  await agent.getByRole('button', { name: 'New email' }).click()
  await agent.getByLabel('To', { exact: true }).fill('Ada@Example.org')
  await agent.getByLabel('Subject').fill('Your refund')
  await agent.getByRole('button', { name: 'Write email' }).click()
  await agent.getByText('Assigned to you').waitFor()
  await replyField(agent).click()
  await agent.locator('.envelope-summary').click()
  const subject = agent.locator('.envelope').getByRole('textbox', { name: 'Subject' })
  await expect.poll(() => subject.inputValue(), { timeout: 10_000 }).toBe('Your refund')
  await agent.getByLabel('Cc', { exact: true }).fill('wrong@example.org')
  await replyField(agent).fill('Dear Ada,')
  await replyField(agent).press('Enter')
  expect(await replyField(agent).inputValue()).toBe('Dear Ada,\n')
  await replyField(agent).press('Control+Enter')
  await agent.getByRole('button', { name: 'Undo' }).click()
  await agent.getByRole('button', { name: 'Remove wrong@example.org' }).click()
  expect(await replyField(agent).inputValue()).toBe('Dear Ada,')
  await replyField(agent).fill('The receipt is attached.')
  await replyField(agent).evaluate(field => {
    const clipboardData = new DataTransfer()
    clipboardData.items.add(new File([new Uint8Array(101 << 20)], 'receipt.pdf'))
    field.dispatchEvent(new ClipboardEvent('paste', { bubbles: true, cancelable: true, clipboardData }))
  })
  await agent.getByText("A file wasn't attached.").waitFor()
  await replyField(agent).press('Control+Enter')
  expect(await replyField(agent).inputValue()).toBe('The receipt is attached.')
  await agent.getByRole('button', { name: /receipt\.pdf/ }).click()
  await replyField(agent).fill('We have refunded you.')
  await replyField(agent).press('Control+Enter')
  // Replies are collected for 30 s.
  const { to, data } = await until('the email has arrived', 60_000, () => smtp.emails[0])
  expect(to).toBe('ada@example.org')
  expect(data).toContain('Subject: Your refund')
  expect(data).toContain('We have refunded you.')
  expect(data).not.toMatch(/Dear Ada|wrong@/)

  await agent.getByRole('button', { name: 'Edit email' }).click()
  await agent.getByRole('textbox', { name: 'Email', exact: true }).fill('ada2@example.org')
  await agent.keyboard.press('Enter')
  await agent.getByText('address was changed from ada@example.org to ada2@example.org').first().waitFor()
  await agent.getByRole('link', { name: 'View customer' }).click()
  await agent.getByRole('main', { name: 'Customers' }).getByRole('button', { name: 'Email', exact: true }).click()
  expect(await agent.getByLabel('To', { exact: true }).inputValue()).toBe('ada2@example.org')
}, 90_000)

test('an agent sends the template after the reply window of WhatsApp', async () => {
  const fields = { phone_number_id: '1001', access_token: 'access', app_secret: 'secret', verify_token: 'verify' }
  await site.api('PUT', 'channel-accounts/orders', { platform: 'whatsapp', base_url: wechat.url, fields })
  const agent = await site.logIn()
  const message = { id: 'wamid.1', from: '15550101', type: 'text', text: { body: 'Is it in stock?' } }
  const value = { metadata: { phone_number_id: '1001' }, messages: [message] }
  const body = JSON.stringify({ entry: [{ changes: [{ field: 'messages', value }] }] })
  const headers = { 'X-Hub-Signature-256': `sha256=${createHmac('sha256', 'secret').update(body).digest('hex')}` }
  await fetch(`${site.base}v1/channels/demo/orders`, { method: 'POST', headers, body })
  await agent.getByRole('option').filter({ hasText: 'WhatsApp' }).click()
  await agent.getByText('You can reply until').waitFor()

  await agent.clock.setSystemTime(Date.now() + 25 * 3_600_000)
  await replyField(agent).fill('Yes')
  const button = agent.getByRole('button', { name: 'Send follow-up template' })
  await button.click()
  await agent.getByText('This channel has no template').waitFor()
  await site.api('PUT', 'channel-accounts/orders', { fields: { template_name: 'follow_up', template_language: 'en' } })
  await button.click()
  await agent.getByText('[Template: follow_up]').first().waitFor()
  expect(await until('WhatsApp has the template', 10_000, () => wechat.bodies.at(-1)?.includes('follow_up'))).toBe(true)
})

test('an agent fills in a template to write first on WhatsApp', async () => {
  const secrets = { access_token: 'access', app_secret: 'secret', verify_token: 'verify' }
  const fields = { phone_number_id: '1002', waba_id: '2002', ...secrets }
  await site.api('PUT', 'channel-accounts/news', { platform: 'whatsapp', base_url: wechat.url, fields })
  wechat.templates.push({ name: 'hello', language: 'en', components: [{ type: 'BODY', text: 'Hi {{name}}' }] })
  const agent = await site.logIn('/desk/console/#customers')
  await agent.getByRole('button', { name: 'New WhatsApp message' }).click()
  const picker = agent.getByRole('dialog', { name: 'Send a WhatsApp template' })
  await picker.getByLabel('Phone number with country code').fill('+1 555 010 0199')
  await picker.getByLabel('Value for name').fill('Mia')
  await picker.getByText('Hi Mia').waitFor()
  await picker.getByRole('button', { name: 'Send', exact: true }).click()
  const isTemplate = (body: string) => body.includes('"+15550100199"') && body.includes('"Mia"')
  expect(await until('WhatsApp has the template', 10_000, () => wechat.bodies.some(isTemplate))).toBe(true)
  await agent.close()
})

test('two topics are two tickets with cards, and a filtered email is released', async () => {
  await site.api('PUT', 'seats/a1', { capacity: 20, teams: [] })
  const fields = { address: 'sales@shop.example' }
  await site.api('PUT', 'channel-accounts/sales', { platform: 'email', fields })
  const { key } = await site.api<{ key: string }>('POST', 'keys', { name: 'mail', scopes: ['mail:receive'] })
  const receive = async (subject: string, header: string) => {
    const head = ['From: Dee <dee@example.org>', `To: ${fields.address}`, `Subject: ${subject}`, header]
    const body = [...head, 'Content-Type: text/html', '', '<p>Hello <b>team</b></p>'].join('\r\n')
    const headers = { Authorization: `Bearer ${key}`, 'Content-Type': 'message/rfc822' }
    const response = await fetch(`${site.base}v1/mail/inbound/mime`, { method: 'POST', headers, body })
    expect(response.status).toBe(200)
    return ((await response.json()) as { session: string }).session
  }
  const invoice = await receive('Invoice 4471', 'Cc: noa@example.org')
  const order = await receive('Order 9920', 'Cc: kim@example.org')
  await receive('Price list', 'Precedence: bulk')

  const agent = await site.logIn(`/desk/console/#all/${invoice}`)
  const card = agent.locator('.is-email')
  await card.getByText('noa@example.org').waitFor()
  expect(await card.innerText()).toMatch(/Dee.*dee@example.org.*Hello/s)
  await agent.getByRole('heading', { name: 'Invoice 4471' }).waitFor()
  expect(await agent.getByText('set Subject').count()).toBe(0)
  await replyField(agent).click()
  await agent.locator('.envelope-summary').waitFor()
  await expectAccessible(agent, 'card and composer')
  await card.getByRole('button', { name: 'Show HTML' }).click()
  await card.frameLocator('iframe').locator('b', { hasText: 'team' }).waitFor()
  await agent.goto(`${site.base}console/#all/${order}`)
  await card.getByText('kim@example.org').waitFor()
  expect(await card.count()).toBe(1)

  await openView(agent, 'Filtered')
  const entry = agent.getByRole('article', { name: 'Price list' })
  await entry.getByText('Automatic email').waitFor()
  await entry.getByText('→ sales@shop.example').waitFor()
  await expectAccessible(agent, 'filtered')
  await entry.getByRole('button', { name: 'Release' }).click()
  await entry.getByRole('button', { name: 'Open conversation' }).click()
  await agent.locator('.conversation').getByRole('heading', { name: 'Price list' }).waitFor()

  await card.getByRole('button', { name: 'Forward' }).click()
  await expect.poll(() => agent.locator('.forwarded-text').innerText()).toMatch(/^From: .*Subject: Price list.*Hello/s)
  await expectAccessible(agent, 'forward')

  const ticketOf = (session: string) =>
    expect.poll(async () => (await site.api<{ tickets: object[] }>('GET', `tickets?sessions=${session}`)).tickets[0])
  const mark = async (session: string, name: string) => {
    // A fresh page does not ignore actions, as one does that has just opened the next conversation.
    await agent.goto(`${site.base}console/#all/${session}`)
    await agent.reload()
    await agent.getByText('Assigned to you').first().waitFor()
    await agent.getByRole('main').locator('header').getByRole('button', { name: 'More', exact: true }).click()
    await agent.getByRole('menuitem', { name }).click()
  }
  await mark(order, 'Set priority: urgent')
  await ticketOf(order).toMatchObject({ priority: 'urgent' })
  const views = agent.getByRole('navigation', { name: 'Views' })
  await views.getByRole('button', { name: /^sales/ }).click()
  const row = agent.locator(`#row-${order}`)
  for (const text of [/#\d+/, 'Urgent', 'Order 9920']) await row.filter({ hasText: text }).waitFor()
  await mark(order, 'Wait for customer')
  await ticketOf(order).toMatchObject({ waiting: true })
  await mark(invoice, 'Mark as unread')
  await ticketOf(invoice).toMatchObject({ unread: true })
  await mark(invoice, 'Mark as spam')
  await ticketOf(invoice).toMatchObject({ spam: true })
  await agent.goto(`${site.base}console/#filtered-emails`)
  await agent.getByRole('article', { name: 'Invoice 4471' }).getByRole('button', { name: 'Not spam' }).click()
  await expect.poll(() => site.api('GET', `conversations/${invoice}`)).not.toMatchObject({ state: 'closed' })
  await agent.close()
})
