// The customer pages, the visitor panel and the team view, on a real node.

import { readFileSync } from 'node:fs'
import type { Page } from 'playwright-core'
import { afterAll, beforeAll, expect, test } from 'vitest'
import type { SiteResponse } from '../api/schemas.ts'
import type { ConversationView } from '../api/types.ts'
import { SHARDED } from './cluster.ts'
import { axe, axeViolations } from './screens.ts'
import { TestSite, WITHIN_MS } from './test-site.ts'

type Customer = SiteResponse<'Customer'>

const site = new TestSite()
let page: Page

beforeAll(async () => {
  await site.start(1, SHARDED)
  await site.api('PUT', 'attributes/visitor/plan', { type: 'choice', title: 'Plan', options: ['Free', 'Pro'] })
  const options = [{ value: 'ret', label: { en: 'Returns', 'zh-CN': '退货' } }]
  const label = { en: 'What is it about?', 'zh-CN': '咨询类型' }
  await site.api('PUT', 'appearance', { fields: [{ name: 'topic', type: 'select', label, options }] })
  site.proxy.servesDist = true
  page = await site.logIn()
  await page.evaluate(axe)
})
afterAll(() => site.stop())

const goTo = (hash: string) => page.evaluate(target => location.assign(target), hash)
const button = (name: string) => page.getByRole('button', { name, exact: true })
const dialog = () => page.getByRole('dialog')
const poll = <T>(read: () => Promise<T>) => expect.poll(read)
const customerOf = (session: string) => site.api<Customer>('GET', `customers/${session}`)
const conversationOf = (session: string) => site.api<ConversationView>('GET', `conversations/${session}`)
const names = () => page.locator('.customer-table a > .truncate').allTextContents()

async function expectAccessible(name: string) {
  expect.soft(await axeViolations(page), name).toEqual([])
}

async function edit(control: string, text: string, on = page) {
  await on.getByRole('button', { name: control, exact: true }).click()
  await on.keyboard.insertText(text)
  await on.keyboard.press('Enter')
}

test('contact details are corrected beside a conversation, and a block takes effect', async () => {
  const { chat, session } = await site.customer('Mia')
  chat.about({ email: 'mia@hme.example', topic: 'ret' })
  await poll(async () => (await customerOf(session)).email).toBe('mia@hme.example')
  await goTo(`#all/${session}`)
  const panel = page.getByRole('complementary', { name: 'Visitor' })
  await poll(() => panel.locator('.detail-list > div').allTextContents()).toContain('What is it about?Returns')

  await edit('Edit email', 'mia@')
  await panel.getByText('Enter a valid email address.').waitFor()
  await expectAccessible('panel')
  await page.keyboard.insertText('home.example')
  await page.keyboard.press('Enter')
  await panel.getByText('mia@home.example').waitFor()
  await edit('Edit name', 'Mia Lund')
  await panel.getByRole('heading', { name: 'Mia Lund' }).waitFor()
  await edit('Add phone', '＋47 555 0147')
  await panel.getByText('+47 555 0147').waitFor()
  await button('Edit name').click()
  await page.keyboard.insertText('Discarded')
  await page.keyboard.press('Escape')

  await button('Block').click()
  await dialog().getByRole('button', { name: 'Block' }).click()
  await panel.getByText('Blocked', { exact: true }).waitFor()
  chat.send('Spam')
  await poll(async () => chat.state.items).toContainEqual(
    expect.objectContaining({ text: 'Spam', failure: 'forbidden' }),
  )
  await panel.getByRole('link', { name: 'View customer' }).click()
  await page.getByRole('region', { name: 'Conversations' }).getByRole('link', { name: /Hello/ }).waitFor()
  await expectAccessible('customer')
  await button('Unblock').click()
  await poll(() => customerOf(session)).toMatchObject({
    name: 'Mia Lund',
    email: 'mia@home.example',
    phone: '+47 555 0147',
    blocked_until_ms: null,
  })
})

test('a supervisor imports, finds and exports customers', async () => {
  const rows = Array.from({ length: 60 }, (_, at) => `Buyer ${at};buyer${at}@home.example;pro;`)
  const lines = ['Name;E-Mail;Plan;Session ID', ...rows, 'Typo;typo@;;', `Zoë;zoe@home.example;;${'a'.repeat(32)}`]
  await goTo('#customers')
  await button('Import').click()
  const file = { name: 'list.csv', mimeType: 'text/csv', buffer: Buffer.from(lines.join('\r\n'), 'latin1') }
  await dialog().getByLabel('Choose a CSV file').setInputFiles(file)
  await dialog().getByText("This file isn't encoded as UTF-8.").waitFor()
  await dialog().getByLabel('Encoding').selectOption('windows-1252')
  await dialog().getByText("Row 62 “typo@” isn't a valid email address.").waitFor()
  await expectAccessible('import')
  await button('Import 61 rows').click()
  await dialog().getByText('Imported 61 rows.').waitFor()
  await button('Done').click()

  await page.getByText('Showing 1–50').waitFor()
  await expectAccessible('list')
  await button('Next').click()
  await page.getByText(/Showing 51–6\d/).waitFor()
  await page.getByRole('searchbox').fill('zoe')
  await poll(names).toEqual(['Zoë'])

  await page.getByRole('searchbox').fill('buyer')
  const [download] = await Promise.all([page.waitForEvent('download'), button('Export').click()])
  const exported = readFileSync(await download.path(), 'utf8')
  expect(exported).toMatch(/^\ufeffName,Email,Phone,User ID,Plan,/)
  expect(exported.match(/^Buyer \d+,buyer\d+@home\.example,,,Pro,/gm)).toHaveLength(60)
  await page.keyboard.press('Escape')
})

test('a supervisor adds a customer and merges them with a visitor', async () => {
  const { session } = await site.customer('Bo')
  await goTo('#customers')
  await button('Add customer').click()
  await dialog().getByLabel('Name').fill('Bo Tamarack')
  await page.keyboard.press('Enter')
  await dialog().getByText('Enter an email address or a phone number.').waitFor()
  await dialog().getByLabel('Email').fill('tamarack@home.example')
  await page.keyboard.press('Enter')
  await page.getByText('No conversations yet.').waitFor()

  await button('Merge').click()
  await dialog().getByRole('option', { selected: true }).waitFor()
  // Until the search returns, Enter must not pick one of the customers who are still listed.
  const search = (url: URL) => url.pathname.endsWith('/customers') && url.searchParams.get('q') === 'b'
  await page.route(search, () => {})
  await dialog().getByRole('combobox').fill('b')
  await poll(() => dialog().getByRole('option', { selected: true }).count()).toBe(0)
  await dialog().getByRole('combobox').fill('bo')
  await dialog().getByRole('option', { name: 'Bo', exact: true }).click()
  await dialog().getByText('Merging only links the two customers.').waitFor()
  const preview = await dialog().locator('tbody tr').allTextContents()
  expect(preview).toEqual(['NameBo TamarackBo', 'Emailtamarack@home.example', 'Conversations01'])
  await expectAccessible('merge')
  await button('Merge customers').click()
  await page.getByRole('region', { name: 'Conversations' }).getByRole('link', { name: /Hello/ }).waitFor()
  // Nothing is copied, and the open conversation stays open.
  const { attributes, state } = await conversationOf(session)
  expect(attributes.visitor).not.toHaveProperty('email')
  expect(state).not.toBe('closed')
})

test('an agent adds, edits and removes addresses, and vouches for a typed one', async () => {
  const { chat, session } = await site.customer('Cleo')
  chat.about({ name: 'Cleo', email: 'cleo@home.example' })
  await poll(() => customerOf(session)).toMatchObject({ email: 'cleo@home.example' })
  await site.api('POST', `conversations/${session}/close`, {})
  await goTo(`#customers/${session}`)
  const row = (address: string) =>
    page.getByRole('region', { name: 'Email addresses' }).getByRole('listitem').filter({ hasText: address })
  const pick = async (address: string, name: string) => {
    await button(`Actions for ${address}`).click()
    await page.getByRole('menuitem', { name }).click()
  }
  const enter = async (address: string) => {
    await dialog().getByLabel('Email address').fill(address)
    await page.keyboard.press('Enter')
  }
  await row('cleo@home.example').getByText('It gets no replies until').waitFor()
  await pick('cleo@home.example', 'Enter the address yourself')
  await button('Save').click()
  await row('cleo@home.example').getByText('Entered by a teammate').waitFor()

  await button('Add address').click()
  await enter('cleo at work')
  await dialog().getByText('Enter a valid email address.').waitFor()
  await enter('cleo@wrok.example')
  await row('cleo@wrok.example').getByText('It gets email.').waitFor()
  await pick('cleo@wrok.example', 'Edit address')
  await enter('cleo@work.example')
  await row('cleo@work.example').waitFor()
  await expectAccessible('addresses')
  const attributes = { email_2: 'cleo@work.example' }
  expect(await customerOf(session)).toMatchObject({ email: 'cleo@home.example', attributes })
  await pick('cleo@work.example', 'Remove address')
  await button('Remove address').click()
  await row('cleo@work.example').waitFor({ state: 'detached' })

  await site.api('POST', 'customers', { name: 'Kit', email: 'kit@home.example' })
  await button('Add address').click()
  await enter('kit@home.example')
  await dialog().getByText('kit@home.example belongs to another customer, Kit').waitFor()
  expect(await customerOf(session)).toMatchObject({ session, email: 'cleo@home.example' })
  await dialog().getByText("This customer's name and main address are kept.").waitFor()
  await button('Merge customers').click()
  await row('kit@home.example').waitFor()
  expect(await customerOf(session)).toMatchObject({ session, email: 'cleo@home.example' })
  await page.getByRole('button', { name: /^Unlink / }).click()
  await row('kit@home.example').waitFor({ state: 'detached' })
  await row('cleo@home.example').waitFor()
})

test('an imported customer is linked to a visitor, unlinked, and erased as one person', async () => {
  await goTo('#customers')
  await button('Import').click()
  const buffer = Buffer.from('Who,Address,Company\nDee Park,dee@home.example,Acme')
  await dialog().getByLabel('Choose a CSV file').setInputFiles({ name: 'list.csv', mimeType: 'text/csv', buffer })
  await dialog().getByLabel('Import “Who” as').selectOption('name')
  await dialog().getByLabel('Import “Address” as').selectOption('email')
  await dialog().getByLabel('Import “Company” as').selectOption('new')
  await dialog().getByRole('region', { name: 'Preview' }).getByText('Acme').waitFor()
  await button('Import 1 row').click()
  await button('Done').click()
  const found = await site.api<SiteResponse<'Customers'>>('GET', 'customers?q=dee@home.example')
  expect(found.customers).toMatchObject([{ name: 'Dee Park', attributes: { company: 'Acme' } }])
  const dee = found.customers[0]?.session

  const { chat, session } = await site.customer('Dee')
  chat.about({ name: 'Dee', email: 'dee@home.example' })
  const profile = () => site.api<SiteResponse<'CustomerProfile'>>('GET', `customers/${dee}/profile`)
  await poll(async () => (await profile()).suggestions).toHaveLength(1)
  await goTo(`#customers/${dee}`)
  await page.getByText('No channel reaches this customer.').waitFor()
  await button('Merge with Dee').click()
  await button('Merge customers').click()
  await page.getByRole('region', { name: 'Conversations' }).getByRole('link', { name: /Hello/ }).waitFor()
  await expectAccessible('identities')
  await button('Unlink Dee').click()
  await page.getByText('No conversations yet.').waitFor()

  await site.api('PUT', `customers/${session}/parent`, { parent: dee })
  await button('Erase').click()
  await dialog().getByText('1 unresolved conversation will end.').waitFor()
  await dialog().getByRole('button', { name: 'Erase' }).click()
  await page.waitForURL('**#customers')
  expect(await conversationOf(session)).toMatchObject({ state: 'closed' })
  expect(JSON.stringify(await site.api('GET', `conversations/${session}/events`))).not.toContain('Hello')
})

test('the team view follows the queue, and a supervisor assigns and resolves from it', async () => {
  const { agent } = await site.api<{ agent: { agent: string } }>('GET', 'me').then(me => me.agent)
  await site.api('PUT', 'me/seat', { state: 'busy' })
  await site.api('PUT', 'teams/t1', { name: 'Advice' })
  await site.api('PUT', 'sla', { first_response_seconds: 1 })
  await goTo('#team')
  const region = (name: string) => page.getByRole('region', { name })
  const [queue, risk, agents] = [region('Queue'), region('SLA at risk'), region('Agents')]
  await agents.getByRole('button', { name: /fern Busy/ }).click()
  const [ida, spam] = [await site.customer('Ida'), await site.customer('Spammer')]
  await risk.getByRole('button', { name: /^Spammer.*Overdue/ }).waitFor({ timeout: 2 * WITHIN_MS })
  await expectAccessible('team')

  await queue.getByRole('button', { name: 'Resolve the conversation with Spammer' }).click()
  await dialog().getByRole('button', { name: 'Resolve' }).click()
  await poll(() => conversationOf(spam.session)).toMatchObject({ state: 'closed' })
  await queue.getByRole('button', { name: 'Assign the conversation with Ida' }).click()
  await dialog().getByRole('option', { name: 'Assign to me' }).click()
  await poll(() => conversationOf(ida.session)).toMatchObject({ state: 'open', agent })
  await queue.getByText('The queue is empty').waitFor()
  await agents.getByRole('button', { name: /^Ida/ }).waitFor()

  await page.getByLabel('Filter by team').selectOption('Advice')
  await risk.getByText('No conversations are at risk').waitFor()
  await page.getByLabel('Filter by team').selectOption('All teams')
  await risk.getByRole('button', { name: /^Ida/ }).click()
  await page.waitForURL(`**/${ida.session}`)
})

test("an agent corrects an address, merges and unlinks, but is not offered a supervisor's actions", async () => {
  await site.cluster.agent('ash')
  const { session } = await site.api<Customer>('POST', 'customers', { email: 'kim@hme.example' })
  const agent = await site.logIn(`/desk/console/#customers/${session}`, 'ash')
  await edit('Edit email', 'kim@home.example', agent)
  await poll(() => customerOf(session)).toMatchObject({ email: 'kim@home.example' })
  expect(await agent.getByRole('button', { name: /^(Block|Export data|Erase)$/ }).count()).toBe(0)
  const other = await site.api<Customer>('POST', 'customers', { name: 'Kim at work', email: 'kim@work.example' })
  await agent.getByRole('button', { name: 'Merge', exact: true }).click()
  await agent.getByRole('dialog').getByRole('combobox').fill('Kim at work')
  await agent.getByRole('option', { name: 'Kim at work' }).click()
  await agent.getByRole('button', { name: 'Merge customers' }).click()
  await agent.getByRole('region', { name: 'Email addresses' }).getByText('kim@work.example').waitFor()
  await agent.getByRole('button', { name: /^Unlink / }).click()
  await poll(() => customerOf(other.session)).toMatchObject({ session: other.session })
  await agent.getByRole('button', { name: 'All customers' }).click()
  await agent.getByRole('button', { name: 'Add customer' }).waitFor()
  expect(await agent.getByRole('button', { name: /^(Import|Export|Team overview)$/ }).count()).toBe(0)
})

test("an integration's order link is clickable, and adds no line to the conversation", async () => {
  const { session } = await site.customer('Noa')
  const order = 'https://shop.example/orders/17'
  await site.api('PUT', 'attributes/visitor/last_order', { type: 'text' })
  const { key } = await site.api<{ key: string }>('POST', 'keys', { name: 'shop', scopes: ['conversations:write'] })
  await fetch(`${site.base}v1/customers/${session}`, {
    method: 'PUT',
    headers: { 'Content-Type': 'application/json', Authorization: `Bearer ${key}` },
    body: JSON.stringify({ attributes: { last_order: order } }),
  })
  await site.api('POST', `conversations/${session}/events`, { note: { text: 'The order has shipped' } })
  await goTo(`#all/${session}`)
  await page.getByText('The order has shipped', { exact: true }).waitFor()
  const link = page.getByRole('complementary', { name: 'Visitor' }).getByRole('link', { name: order })
  expect(await link.getAttribute('href')).toBe(order)
  expect(await page.getByText(order).count()).toBe(1)
})
