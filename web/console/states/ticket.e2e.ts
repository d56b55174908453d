// Tests the owner menu, the side panel, resolved tickets, the line of recipients, Change customer and Merge.
import type { Page } from 'playwright-core'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { axeViolations, Screens } from '../../e2e/screens.ts'
import type { FakeSite } from '../testing/fake-site.ts'

/** The states page exposes its site to scripts that run in the browser. */
declare const site: FakeSite

let screens: Screens
beforeAll(async () => {
  screens = await Screens.start('console/states.html')
})
afterAll(() => screens?.stop())

const LAPTOP = { viewport: { width: 1366, height: 768 } }

it('the owner menu assigns a ticket to an offline teammate', async () => {
  const { page } = await screens.window(LAPTOP)
  await screens.show(page, { state: 'ticket-owner' })
  await page.getByRole('menuitem', { name: 'Alder Offline' }).waitFor()
  await page.keyboard.type('ald')
  await page.keyboard.press('Enter')
  await expect.poll(() => page.evaluate(() => site.sessions.get('invoice')?.view.agent)).toBe('a2')
})

async function showUnassigned() {
  const { page } = await screens.window(LAPTOP)
  await screens.show(page, { state: 'ticket-unassigned' })
  return { page, owner: () => page.evaluate(() => site.sessions.get('queued')?.view.agent) }
}

it('an agent assigns a queued ticket to a teammate who has signed in', async () => {
  const { page, owner } = await showUnassigned()
  expect(await page.getByRole('menuitem', { name: "Rowan Hasn't signed in yet" }).isDisabled()).toBe(true)
  await page.getByRole('menuitem', { name: 'Alder' }).click()
  await expect.poll(owner).toBe('a2')
})

it('a ticket that the agent takes in the owner menu stays open', async () => {
  const { page, owner } = await showUnassigned()
  await page.getByRole('menuitem', { name: 'Fern (you)' }).click()
  await expect.poll(owner).toBe('a1')
  expect(page.url()).toMatch(/queued$/)
})

it('the side panel separates the customer from the ticket and its participants', async () => {
  const page = await showTicket()
  const section = (name: string) => page.locator('aside section', { has: page.getByRole('heading', { name }) })
  await section('Customer').getByText('Larch Outdoor School').waitFor()
  await expect
    .poll(() => section('This ticket').getByRole('listitem').allInnerTexts())
    .toEqual(['Pat Quill\npat@example.net'])
  await section('This ticket').getByRole('button', { name: 'Label' }).click()
  await page.getByRole('dialog').waitFor()
})

it("an email's row can be checked without an avatar", async () => {
  const page = await showTicket()
  await page.locator('#row-forged .check').click()
  await page.locator('#row-forged[aria-checked=true]').waitFor()
})

it.each([
  [LAPTOP, 500],
  [{ viewport: { width: 390, height: 504 }, hasTouch: true, isMobile: true }, 200],
])('a draft leaves room for the thread (%o)', async (size, heightMin) => {
  const { page } = await screens.window(size)
  await screens.show(page, { state: 'ticket' })
  expect((await page.locator('main > :has([role=log])').boundingBox())?.height).toBeGreaterThanOrEqual(heightMin)
})

it('Resolved has days and omits merged tickets, and a ticket can be reopened', async () => {
  const { page } = await screens.window(LAPTOP)
  await screens.show(page, { state: 'ticket-resolved' })
  await page.locator('#row-wash').getByText('Resolved by Alder').waitFor()
  await page.locator('#row-again').waitFor({ state: 'detached' })
  expect(await page.locator('.group-title').count()).toBe(2)
  const line = page.locator('.resolved-line', { hasText: 'Resolved by you' })
  await line.getByRole('button', { name: 'Reopen' }).click()
  await line.waitFor({ state: 'detached' })
})

it('recipients that do not fit become a count', async () => {
  const { page } = await screens.window(LAPTOP)
  await screens.show(page, { state: 'ticket-third-party' })
  await page.getByText('Without Dee', { exact: true }).waitFor()
  await page.getByText('Not quoted').waitFor()
  expect(await page.locator('.envelope-count:visible').innerText()).toBe('2')
  expect((await page.locator('.envelope-recipients').boundingBox())?.height).toBeLessThan(24)
})

async function showTicket() {
  const { page } = await screens.window(LAPTOP)
  await screens.show(page, { state: 'ticket' })
  return page
}

it('a side conversation that was shown is resolved with its ticket', async () => {
  const page = await showTicket()
  await page.evaluate(() => {
    site.assign('depot', 'a1')
  })
  await page.locator('.side-conversation').scrollIntoViewIfNeeded()
  await page.locator('#row-depot').waitFor()
  await page
    .locator('#row-depot')
    .getByText(/unread/)
    .waitFor({ state: 'detached' })
  await page.getByRole('button', { name: 'Resolve', exact: true }).click()
  const question = page.getByRole('dialog', { name: "Your reply hasn't been sent" })
  await question.getByRole('button', { name: 'Resolve', exact: true }).click()
  await expect.poll(() => page.evaluate(() => site.sessions.get('depot')?.view.state)).toBe('closed')
})

it('a resolved ticket that its customer has reopened opens with the reply field', async () => {
  const { page } = await screens.window(LAPTOP)
  await screens.show(page, { state: 'ticket-resolved' })
  await page.locator('#row-wash').click()
  await page.getByRole('heading', { name: 'How do I wash' }).waitFor()
  await page.evaluate(() => {
    site.visitor('label', 'The label does not print.')
    document.querySelector<HTMLElement>('#row-label')?.click()
  })
  await page.getByText('The label does not print.').last().waitFor()
  await page.locator('.envelope-summary').waitFor()
})

it('a failed email asks the agent to check the address', async () => {
  const page = await showTicket()
  await page.evaluate(() => {
    const { seq } = site.agent('invoice', 'Here is the invoice.')
    site.append('invoice', { kind: 'hidden', delivery: { of: seq, state: 'failed', reason: 'unreachable' } })
  })
  await page.getByText('Check the address.').waitFor()
})

const eventsOf = (page: Page, session: string) =>
  page.evaluate(id => site.sessions.get(id)?.events.map(({ kind }) => kind), session)
const bodyOf = (page: Page, path: string) =>
  page.evaluate(wanted => site.requests.find(each => each.path === wanted)?.body, path)

it('snoozing a queued ticket takes it first', async () => {
  const { page } = await showUnassigned()
  await page.keyboard.press('Escape')
  await page.getByRole('main').getByRole('button', { name: 'Snooze' }).click()
  await page.getByRole('option', { name: /Tomorrow/ }).click()
  await expect.poll(() => eventsOf(page, 'queued')).toEqual(['message', 'assigned', 'snoozed'])
})

it.each([
  ['Send', []],
  ['Send and resolve', ['closed']],
])('%s reopens a resolved ticket, and sends the reply', async (button, more) => {
  const { page } = await screens.window(LAPTOP)
  await screens.show(page, { state: 'ticket-resolved' })
  await page.getByPlaceholder('Reply to kit@example.org').fill('Here is a new label.')
  await page.getByText('Sending reopens this ticket.').waitFor()
  await page.getByRole('button', { name: button, exact: true }).click()
  await expect
    .poll(async () => (await eventsOf(page, 'label'))?.slice(3))
    .toEqual(['reopened', 'assigned', 'message', ...more])
})

it('a merged ticket names its target in a list, and opens with the note field', async () => {
  const { page } = await screens.window(LAPTOP)
  await screens.show(page, { state: 'ticket-merged' })
  await page.locator('#row-again').getByText('Merged into #1042').waitFor()
  await page.locator('#row-again').click()
  await page.getByRole('button', { name: 'Open #1042' }).waitFor()
  await page.locator('.email-composer.private').waitFor()
})

it('the open envelope names the sending mailbox', async () => {
  const { page } = await screens.window(LAPTOP)
  await screens.show(page, { state: 'ticket-recipients' })
  await page.getByText('From Customer care · care@example.com').waitFor()
})

it('Change customer suggests the forwarded sender, and can keep the colleague in Cc', async () => {
  const { page } = await screens.window(LAPTOP)
  await screens.show(page, { state: 'ticket-change-customer' })
  await page.getByLabel('Keep rowan@example.com in Cc').check()
  expect(await axeViolations(page)).toEqual([])
  await page.getByRole('button', { name: 'Change to Finn' }).click()
  await page.locator('.envelope-field', { hasText: 'Cc rowan@example.com' }).waitFor()
  expect(await bodyOf(page, 'conversations/forwarded/ticket/customer')).toEqual({
    address: 'finn@example.org',
    name: 'Finn Oak',
  })
})

it("the panel names the ticket's address if it is not the customer's main one", async () => {
  const { page } = await screens.window(LAPTOP)
  await screens.show(page, { state: 'ticket-other-address' })
  await page.getByText(/^On this ticket, the customer has the address dee@/).waitFor()
})

it('a merge keeps the older ticket, unless the agent swaps them', async () => {
  const { page } = await screens.window(LAPTOP)
  await screens.show(page, { state: 'ticket-merge' })
  await page.getByRole('button', { name: 'Swap' }).click()
  await page.getByRole('button', { name: 'Merge #1042 into #1045' }).waitFor()
  expect(await axeViolations(page)).toEqual([])
  await page.getByRole('button', { name: 'Swap' }).click()
  await page.getByRole('button', { name: 'Merge #1045 into #1042' }).click()
  await expect.poll(() => bodyOf(page, 'conversations/duplicate/ticket/merge')).toEqual({ into: 'invoice' })
})
