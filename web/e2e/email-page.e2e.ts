// The Email page of the settings, and what an agent sees of a chat reply's email.
import type { Page } from 'playwright-core'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { SmtpServer } from './smtp.ts'
import { TestSite, WITHIN_MS } from './test-site.ts'

const site = new TestSite()
const smtp = new SmtpServer()
let admin: Page

beforeAll(async () => {
  await site.start(1, await smtp.start())
  admin = await site.logIn('/desk/admin/#mail')
})
afterAll(async () => {
  await site.stop()
  smtp.stop()
})

const expectSettings = (settings: object) => expect.poll(() => site.api('GET', 'mail')).toMatchObject(settings)

test('the switch and the delay of missed replies save at once, and change nothing else', async () => {
  await site.api('PUT', 'mail', { forms_to: 'night@shop.example', base_url: site.base })
  await admin.reload()
  const missed = (checked: boolean) => admin.getByRole('switch', { name: 'Missed chat replies', checked })
  await missed(true).click()
  await expectSettings({ on: true, missed_after_s: 0, forms_to: 'night@shop.example' })
  await missed(false).click()
  await admin.getByLabel('Email after').waitFor()
  await admin.getByText('Saved').waitFor()
  await admin.getByLabel('Email after').selectOption({ label: 'After 5 minutes' })
  await expectSettings({ on: true, missed_after_s: 300, forms_to: 'night@shop.example' })
})

test('the search opens a setting below Advanced', async () => {
  await admin.keyboard.press('Control+k')
  await admin.getByRole('combobox', { name: 'Search settings' }).fill('Everdesk URL')
  await admin.getByRole('option', { name: 'Everdesk URL' }).click()
  await admin.getByRole('textbox', { name: 'Everdesk URL' }).waitFor()
})

test('a reply waits for a confirmation, until the agent enters the address', async () => {
  await site.api('PUT', 'mail', { missed_after_s: 2, base_url: site.base })
  const { chat, session } = await site.customer('Lou')
  chat.about({ name: 'Lou', email: 'lou@hme.example' })
  await expect.poll(() => site.api('GET', `customers/${session}`)).toMatchObject({ email: 'lou@hme.example' })
  chat.stop()
  const agent = await site.logIn(`/desk/console/#all/${session}`)
  // Only the chat's agent can reply, and it is assigned once Fern is online.
  await expect
    .poll(() => site.api('GET', `conversations/${session}`), { timeout: WITHIN_MS })
    .toMatchObject({ agent: expect.any(String) })
  await site.api('POST', `conversations/${session}/events`, { text: 'It is valid until June.' })
  const log = agent.getByRole('log')
  await log.getByText('Waiting for Lou to confirm lou@hme.example').waitFor({ timeout: 30_000 })
  await log.getByText('Not emailed yet').waitFor()
  expect(await log.getByText(/^(Sending|Resend)/).count()).toBe(0)

  await log.getByRole('button', { name: 'Enter the address yourself' }).click()
  await agent.getByRole('dialog').getByLabel('Email address').fill('lou@home.example')
  await agent.keyboard.press('Enter')
  await log.getByText(/^Emailed to lou@home\.example at /).waitFor({ timeout: 30_000 })
  expect(smtp.emails.map(({ to }) => to)).toEqual(['lou@hme.example', 'lou@home.example'])
})

test('the first mailbox that can send is the default, and is not listed under Messaging apps', async () => {
  for (const name of ['care', 'wholesale']) {
    // Nothing is sent in this test, and without an IMAP server nothing is fetched.
    const fields = { address: `${name}@shop.example`, smtp_server: 'smtp.shop.example', password: 'secret' }
    await site.api('PUT', `channel-accounts/${name}`, { platform: 'email', fields })
  }
  await admin.reload()
  const row = (name: string) => admin.getByRole('listitem').filter({ hasText: `${name}@shop.example` })
  await row('care').getByText('Default').waitFor()
  await row('care').getByText('Set up to receive and send').waitFor()
  await admin.getByLabel('Default mailbox').selectOption('wholesale')
  await row('wholesale').getByText('Default').waitFor()

  await admin.getByRole('link', { name: 'Messaging apps' }).click()
  await admin.getByRole('list', { name: 'Platform' }).waitFor()
  await admin.getByRole('link', { name: 'Go to mailboxes' }).click()
  await row('care').waitFor()
})
