// Two agents work with a visitor in the widget, on three real nodes. After each step or fault, the console's log and
// lists must match the API.
import type { Browser, FrameLocator, Page } from 'playwright-core'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { launch, openPage, openView } from './browser.ts'
import { avoidMidnight, Cluster, until } from './cluster.ts'
import { ConsoleHarness, replyField } from './desk.ts'
import { TestProxy } from './proxy.ts'

/** Messages take a moment longer while nodes elect new leaders. */
const AFTER_FAULT = { timeout: 30_000 }

let browser: Browser
let cluster: Cluster
let proxy: TestProxy
let harness: ConsoleHarness
let shop: FrameLocator
let page: Page
let errors: string[]
let alder: Page

beforeAll(async () => {
  cluster = await Cluster.start()
  const token = await cluster.agent('fern', 'owner')
  await cluster.agent('alder')
  proxy = await TestProxy.start('/desk/')
  proxy.nodes = cluster.nodes.map(({ port }) => port)
  proxy.pages['/'] = {
    body: `<!doctype html><title>Tents</title><p>Tents</p>
      <script async src="${proxy.origin}/desk/widget.js" data-site="demo"></script>`,
  }
  harness = new ConsoleHarness(proxy, token)
  // Agents of the first team must accept an offer to get a conversation. The second team has no agents.
  await harness.api('PUT', 'teams/t1', { name: 'Returns', accept_s: 60, shares: true })
  await harness.api('PUT', 'teams/t2', { name: 'Advice' })
  await harness.api('PUT', 'appearance', { teams: ['t1'], typing_preview: true })
  for (const agent of ['a1', 'a2']) await harness.api('PUT', `seats/${agent}`, { capacity: 4, teams: ['t1'] })
  browser = await launch()
})

afterAll(async () => {
  await browser?.close()
  proxy?.stop()
  await cluster?.stop()
})

async function write(text: string) {
  const composer = shop.getByRole('textbox', { name: 'Write a message' })
  await composer.fill(text)
  await composer.press('Enter')
}

const log = (where = page) => where.getByRole('log')
const composer = (where = page) => replyField(where)

test('an agent signs in and is offered a new conversation', async () => {
  ;({ page, errors } = await harness.logIn(browser, 'fern'))
  await page.getByText("You're all caught up").waitFor()
  const { page: tents } = await openPage(await browser.newContext())
  await tents.goto(proxy.origin)
  await tents.getByRole('button', { name: 'Open chat' }).click()
  shop = tents.frameLocator('iframe')
  await shop.getByRole('button', { name: 'Send us a message' }).click()
  await write('My tent leaks')
  await page.getByRole('region', { name: 'Incoming' }).getByText('My tent leaks').waitFor()
})

test("agent and visitor see each other's messages", async () => {
  await page.keyboard.press('a')
  await log().getByText('My tent leaks').waitFor()
  await composer().and(page.locator(':focus')).waitFor()
  await page.keyboard.type('Which one is it?')
  await page.keyboard.press('Enter')
  await shop.getByRole('log').getByText('Which one is it?').waitFor()
  await page.getByText('Read', { exact: false }).first().waitFor()
  await shop.getByRole('textbox', { name: 'Write a message' }).pressSequentially('The green o')
  await log().getByText('The green o').waitFor()
  await write('The green one')
  for (const text of ['Do you ship to Norway?', '可以开发票吗？']) await harness.visitorWrites(text, 't2')
  await harness.expectInSync(page)
})

test('a note with a mention is hidden from the visitor', async () => {
  await page.keyboard.press('Escape')
  await page.keyboard.press('n')
  await page.keyboard.type('@al')
  await page.getByRole('option', { name: 'alder' }).waitFor()
  await page.keyboard.press('Enter')
  await page.keyboard.type('we have seen this one before')
  await page.keyboard.press('Enter')
  await log().getByText('we have seen this one before').waitFor()
  await write('Are you there?')
  await harness.expectLogInSync(page)
  expect(await shop.getByText('we have seen this one before').count()).toBe(0)
})

test("an agent's image reaches the visitor", async () => {
  const picture = Buffer.from(
    'iVBORw0KGgoAAAANSUhEUgAAAAgAAAAICAIAAABLbSncAAAAEklEQVR4nGP4z8CAFWEXHbQSACj/P8Fu7N9hAAAAAElFTkSuQmCC',
    'base64',
  )
  const choosing = page.waitForEvent('filechooser')
  await page.getByRole('button', { name: 'Reply', exact: true }).click()
  await page.getByRole('button', { name: 'Attach a file' }).click()
  await (await choosing).setFiles({ name: 'seam.png', mimeType: 'image/png', buffer: picture })
  await page.getByRole('button', { name: 'Remove seam.png' }).waitFor()
  await composer().press('Enter')
  await shop.getByRole('img', { name: 'seam.png' }).waitFor()
  await log().getByRole('img', { name: 'seam.png' }).waitFor()
})

test('two tabs of one agent stay in sync', async () => {
  const { page: other } = await openPage(page.context())
  await other.goto(page.url())
  await composer(other).fill('From my other desk')
  await composer(other).press('Enter')
  await log().getByText('From my other desk').waitFor()
  await shop.getByRole('log').getByText('From my other desk').waitFor()
  await harness.expectInSync(other)
  await harness.expectLogInSync(page)
  await other.close()
})

test('a conversation is transferred with a note and transferred back', async () => {
  ;({ page: alder } = await harness.logIn(browser, 'alder'))
  await page.keyboard.press('Escape')
  await page.keyboard.press('t')
  await page.getByRole('textbox', { name: 'Add a note for the next agent' }).fill('You know these seams')
  await page.getByRole('combobox', { name: 'Transfer to' }).fill('alder')
  await page.getByRole('option', { name: 'alder', disabled: false }).waitFor()
  await page.keyboard.press('Enter')
  await alder.getByRole('listbox', { name: 'Your inbox' }).getByRole('option').click()
  await log(alder).getByText('You know these seams').waitFor()
  await composer(alder).fill('Alder here')
  await composer(alder).press('Enter')
  await shop.getByRole('log').getByText('Alder here').waitFor()
  await harness.expectInSync(alder)
  await alder.keyboard.press('Escape')
  await alder.keyboard.press('t')
  await alder.getByRole('combobox', { name: 'Transfer to' }).fill('fern')
  await alder.getByRole('option', { name: 'fern', disabled: false }).waitFor()
  await alder.keyboard.press('Enter')
  await page.getByRole('listbox', { name: 'Your inbox' }).getByRole('option').click()
  await log().getByText('Alder here').waitFor()
  await log().getByText('Transferred from you to alder').waitFor()
  await harness.expectInSync(page)
})

test('a supervisor watches a conversation, adds a note and takes over', async () => {
  await page.keyboard.press('Escape')
  await page.keyboard.press('t')
  await page.getByRole('combobox', { name: 'Transfer to' }).fill('alder')
  await page.getByRole('option', { name: /^alder \d/, disabled: false }).waitFor()
  await page.keyboard.press('Enter')
  await alder.getByRole('listbox', { name: 'Your inbox' }).getByRole('option').click()
  await page.getByRole('navigation', { name: 'Views' }).getByRole('button', { name: 'All open' }).click()
  await page.getByRole('listbox', { name: 'All open' }).getByRole('option').filter({ hasText: 'Alder here' }).click()
  await page.getByText('Assigned to alder.').waitFor()
  await write('Is it a big hole?')
  await log().getByText('Is it a big hole?').waitFor()
  await page.keyboard.press('Escape')
  await page.keyboard.press('n')
  await page.keyboard.type('Offer a new one')
  await page.keyboard.press('Enter')
  await log(alder).getByText('Offer a new one').waitFor()
  // On a busy node, the transfer takes a moment. Until it completes, the composer accepts only notes.
  await page.route('**/transfer', route => setTimeout(() => void route.continue(), 500), { times: 1 })
  await page.getByRole('button', { name: 'Take over' }).click()
  await page.getByRole('button', { name: 'Reply', exact: true }).click()
  await composer().fill('Fern again')
  await composer().press('Enter')
  await shop.getByRole('log').getByText('Fern again').waitFor()
  expect(await shop.getByText('Offer a new one').count()).toBe(0)
  await alder.getByRole('listbox', { name: 'Your inbox' }).getByRole('option').waitFor({ state: 'detached' })
  await harness.expectInSync(page)
})

test('no message is lost when a node dies while the agent types', async () => {
  const [node] = cluster.nodes
  if (!node) throw new Error('no node')
  await composer().pressSequentially('It is the se')
  cluster.kill(node)
  await composer().pressSequentially('am')
  await composer().press('Enter')
  await shop.getByRole('log').getByText('It is the seam').waitFor(AFTER_FAULT)
  await write('So it is')
  await log().getByText('So it is').waitFor(AFTER_FAULT)
  await harness.visitorWrites('Is the shop open?', 't2')
  await harness.expectInSync(page)
  await cluster.run(node)
  await harness.expectInSync(alder)
})

test('an offline console shows a notice and sends after reconnecting', async () => {
  proxy.cut()
  const notice = page.getByRole('region', { name: 'Your inbox' }).getByText('Reconnecting… You can keep typing.')
  await notice.waitFor()
  await composer().fill('I send you a new one')
  await composer().press('Enter')
  proxy.restore()
  await shop.getByRole('log').getByText('I send you a new one').waitFor(AFTER_FAULT)
  await notice.waitFor({ state: 'detached' })
  await harness.expectInSync(page)
  errors.length = 0
})

test('resolving a conversation can be undone and repeated', async () => {
  await avoidMidnight()
  await page.getByRole('button', { name: 'Resolve', exact: true }).click()
  await shop.getByText('ended the conversation').waitFor()
  await page.keyboard.press('Escape')
  await page.keyboard.press('z')
  await page.getByRole('button', { name: 'Resolve', exact: true }).waitFor({ timeout: 15_000 })
  await page.getByRole('button', { name: 'Resolve', exact: true }).click()
  await page.getByText('Resolved today').waitFor()
  await harness.expectListInSync(page, 'All open', 'state=open,waiting')
})

test('a rating appears in the ratings list and in the report', async () => {
  await shop.getByRole('radio', { name: 'Good' }).check({ force: true })
  await shop.getByRole('textbox', { name: 'Anything to add?' }).fill('Quick')
  await shop.getByRole('button', { name: 'Send' }).first().click()
  await openView(page, 'Ratings')
  const row = page.getByRole('listbox', { name: 'Ratings' }).getByRole('option')
  await expect.poll(() => row.textContent()).toMatch(/“Quick”.*4 of 5/)
  const found = await until('the report counts it', 15_000, async () => {
    const report = await harness.api<{ rows: { csat: { ratings: number; mean: number } }[] }>('GET', 'reports/summary')
    return report.rows.find(({ csat }) => csat.ratings)
  })
  expect(found.csat).toMatchObject({ ratings: 1, mean: 4 })
  expect(errors).toEqual([])
})
