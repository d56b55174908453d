// The console's lists, URLs, sounds and bulk actions on a real node.
import type { Page } from 'playwright-core'
import { afterAll, beforeAll, expect, test } from 'vitest'
import type { InboxPage } from '../api/types.ts'
import { TestAgent } from './agent.ts'
import { openView } from './browser.ts'
import { SHARDED, until } from './cluster.ts'
import { axe, axeViolations } from './screens.ts'
import { type Customer, TestSite, WITHIN_MS } from './test-site.ts'

const site = new TestSite()
let page: Page
let alder: TestAgent
let ids: Record<string, string>
let wren: Customer

const eventually = <T>(read: () => T) => expect.poll(read)
const row = ({ session }: Customer) => page.locator(`#row-${session}`)
const hash = () => new URL(page.url()).hash
const chimes = () => page.evaluate(() => Number(document.body.dataset.tones ?? 0) / 2)
const listed = async (query: string) => (await site.api<InboxPage>('GET', `inbox?${query}`)).lines
const assign = ({ session }: Customer, agent: string | undefined) =>
  site.api('POST', `conversations/${session}/transfer`, { agent })

beforeAll(async () => {
  await site.start(1, SHARDED)
  site.proxy.servesDist = true
  alder = new TestAgent([site.base], await site.cluster.agent('alder', 'supervisor'))
  const { agents } = await site.api<{ agents: { agent: string; name: string }[] }>('GET', 'agents')
  ids = Object.fromEntries(agents.map(({ agent, name }) => [name, agent]))
  await site.api('PUT', `seats/${ids.alder}`, { capacity: 1 })
  await site.api('PUT', `seats/${ids.fern}`, { capacity: 1 })
  wren = await site.customer('Wren')
  await until('Wren is assigned to Alder', WITHIN_MS, () => alder.session)
  page = await site.logIn()
  await page.evaluate(() => {
    const { start } = OscillatorNode.prototype
    OscillatorNode.prototype.start = function (when) {
      document.body.dataset.tones = String(Number(document.body.dataset.tones ?? 0) + 1)
      start.call(this, when)
    }
  })
})

afterAll(async () => {
  alder?.stop()
  await site.stop()
})

test('a transfer plays a chime, and the row shows the last message', async () => {
  wren.chat.send('My tent leaks')
  await eventually(async () => (await listed('state=open'))[0]?.unread).toBe(2)
  await openView(page, 'Your inbox')
  await eventually(async () => (await site.api<{ connected: boolean }>('GET', 'me/seat')).connected).toBe(true)
  await assign(wren, ids.fern)
  await row(wren).getByText('My tent leaks').waitFor()
  await row(wren).getByText('2 unread messages').waitFor()
  await eventually(chimes).toBe(1)
})

test('Back and Forward step through views and conversations', async () => {
  await row(wren).click()
  await page.getByRole('textbox', { name: /^Reply to / }).fill('One moment')
  await openView(page, 'All open')
  await openView(page, 'Snoozed')
  for (const expected of [`#all/${wren.session}`, `#mine/${wren.session}`, '']) {
    await page.goBack()
    await expect.poll(hash).toBe(expected)
  }
  await page.getByText('Select a conversation').waitFor()
  await row(wren).getByText('Draft').waitFor()
  await page.goForward()
  await page.getByRole('main', { name: 'Conversation with Wren' }).waitFor()
})

test('search lists the matching message, and customers by name', async () => {
  await site.api('POST', `conversations/${wren.session}/events`, { text: 'We can repair it' })
  const search = async (text: string) => {
    await page.keyboard.press('Control+k')
    await page.getByRole('combobox').fill(text)
    await page.getByRole('option', { name: 'See all results' }).click()
  }
  await search('leaks')
  await row(wren).locator('mark', { hasText: 'leaks' }).click()
  await eventually(hash).toMatch(new RegExp(`^#filter:q=leaks/${wren.session}/\\d+$`))
  await search('wren')
  await row(wren).getByText('We can repair it').waitFor()
})

test('a row keeps its preview through a snooze and its undo', async () => {
  await openView(page, 'Your inbox')
  await page.getByRole('main').getByRole('button', { name: 'Snooze' }).click()
  await page.getByRole('option', { name: 'In 1 hour' }).click()
  await eventually(async () => (await listed('state=snoozed')).length).toBe(1)
  await page.getByRole('button', { name: 'Undo' }).click()
  await page.getByRole('textbox', { name: /^Reply to / }).waitFor()
  await row(wren).getByText('We can repair it').waitFor()
})

test('a supervisor labels and resolves queued conversations in bulk', async () => {
  await site.customer('Ivy')
  const spam = [await site.customer('Spam 1'), await site.customer('Spam 2'), await site.customer('Spam 3')]
  const [first, second, third] = spam.map(row)
  await openView(page, 'Queue')
  await first?.locator('.check').click()
  await third?.click({ modifiers: ['Shift'] })
  await second?.click({ modifiers: ['Control'] })
  await page.getByText('2 selected').waitFor()
  await page.keyboard.press('l')
  await page.getByRole('combobox', { name: 'Label 2 conversations…' }).fill('spam')
  await page.keyboard.press('Enter')
  await page.getByText('2 updated').waitFor()
  await third?.locator('.tag', { hasText: 'spam' }).waitFor()
  await page.getByRole('button', { name: 'Select all' }).click()
  await page.getByRole('region', { name: 'Bulk actions' }).getByRole('button', { name: 'Resolve' }).click()
  await page.getByRole('dialog', { name: 'Resolve 3 conversations?' }).getByRole('button', { name: 'Resolve' }).click()
  await page.getByText('3 resolved').waitFor()
  await expect.poll(() => listed('state=closed')).toHaveLength(3)
  await expect.poll(() => listed('label=spam')).toHaveLength(2)
})

test('undo returns a resolved conversation to an agent who is at capacity again', async () => {
  const next = await site.customer('Ash')
  await openView(page, 'Your inbox')
  await row(wren).click()
  await eventually(() => page.getByRole('textbox', { name: 'Reply to Wren' }).inputValue()).toBe('One moment')
  await page.getByRole('main').getByRole('button', { name: 'Resolve' }).click()
  await page
    .getByRole('dialog', { name: "Your reply hasn't been sent" })
    .getByRole('button', { name: 'Resolve' })
    .click()
  await eventually(async () => (await listed(`state=open&agent=${ids.fern}`))[0]?.session).toBe(next.session)
  await page.getByRole('button', { name: 'Undo' }).click()
  await page.getByRole('textbox', { name: 'Reply to Wren' }).waitFor()
  await row(next).waitFor()
  await expect.poll(() => listed(`state=open&agent=${ids.fern}`)).toHaveLength(2)
})

test('Alt+Arrow and the palette switch conversations without leaving the composer', async () => {
  const focused = () => page.evaluate(() => document.activeElement?.getAttribute('aria-label'))
  await page.getByRole('textbox', { name: 'Reply to Wren' }).press('Alt+ArrowUp')
  await eventually(focused).toMatch(/^Reply to Ash/)
  await page.keyboard.press('Control+k')
  await page.getByRole('combobox').fill('wren')
  await page.getByRole('dialog').getByRole('option', { name: /^Wren/ }).first().click()
  await eventually(focused).toMatch(/^Reply to Wren/)
})

test('a supervisor assigns a queued conversation to a teammate who is at capacity', async () => {
  const oak = await site.customer('Oak')
  await openView(page, 'Queue')
  await row(oak).getByText('Unassigned').waitFor()
  await row(oak).locator('.dot').waitFor()
  await row(oak).click()
  await page.getByRole('main').getByRole('button', { name: 'Assign', exact: true }).click()
  await page.getByRole('option', { name: /alder.*at capacity/ }).click()
  await openView(page, 'All open')
  await row(oak).locator('.row-details', { hasText: 'alder' }).waitFor()
  oak.chat.stop()
  await row(oak)
    .locator('.dot')
    .waitFor({ state: 'detached', timeout: 3 * WITHIN_MS })
})

test('a missed SLA warns the agent and stays at risk until the reply', async () => {
  await site.api('PUT', 'sla', { first_response_seconds: 3600, next_response_seconds: 1 })
  await page.goto(`${site.base}console/#risk`)
  await page.reload()
  await page.getByText('No conversations are at risk').waitFor()
  wren.chat.send('Any news?')
  await page.getByText('1 of your conversations is due soon or overdue.').waitFor({ timeout: 3 * WITHIN_MS })
  await row(wren)
    .getByText('overdue')
    .waitFor({ timeout: 3 * WITHIN_MS })
  await page.evaluate(axe)
  expect(await axeViolations(page)).toEqual([])
  await page.locator('.sla-warning').getByRole('button', { name: 'Open' }).click()
  await page.getByRole('textbox', { name: 'Reply to Wren' }).fill('It ships **today**')
  await page.keyboard.press('Enter')
  await page.locator('.sla-warning').waitFor({ state: 'detached' })
  await page.getByText('No conversations are at risk').waitFor()
  await openView(page, 'Your inbox')
  await row(wren).getByText('You: It ships today').waitFor()
})

test('the console can be installed as an app under a proxy subpath', async () => {
  const browser = await page.context().newCDPSession(page)
  const { url, data, errors } = await browser.send('Page.getAppManifest')
  const { start_url, display, icons } = JSON.parse(data ?? '')
  expect([errors, display, new URL(start_url, url).href]).toEqual([[], 'standalone', `${site.base}console/`])
  for (const { src } of icons) expect((await fetch(new URL(src, url))).status, src).toBe(200)
})

test("a supervisor's menu switches the language and links to reports", async () => {
  const other = await site.logIn('/desk/console/', 'alder')
  await other.locator('.current-user').click()
  await other.getByRole('menuitem', { name: '简体中文' }).click()
  await other.getByRole('heading', { name: '我的对话' }).waitFor()
  await other.locator('.current-user').click()
  await other.getByRole('menuitem', { name: '报表与设置' }).click()
  await other.waitForURL(/\/admin\//)
  await other.locator('html[lang=zh-CN]').waitFor()
  await other.close()
})

test('a forced sign-out shows its reason', async () => {
  await site.api('DELETE', 'me/logins')
  await page.getByText("You've been signed out").waitFor({ timeout: 3 * WITHIN_MS })
})
