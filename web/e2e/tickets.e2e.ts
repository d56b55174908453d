// Ticket ownership, the recipients of a reply, Change customer and Merge, on a real node.
import { afterAll, beforeAll, expect, test } from 'vitest'
import type { SiteResponse } from '../api/schemas.ts'
import { openView } from './browser.ts'
import { replyField } from './desk.ts'
import { axe, axeViolations } from './screens.ts'
import { SmtpServer } from './smtp.ts'
import { TestSite, WITHIN_MS } from './test-site.ts'

const MAILBOX = 'help@shop.example'
const CUSTOMER = 'dee@home.example'
const FITTER = 'fitter@trade.example'
const site = new TestSite()
const smtp = new SmtpServer()
const poll = <Value>(read: () => Promise<Value>) => expect.poll(read, { timeout: WITHIN_MS })

beforeAll(async () => site.start(1, ['--webhook-allow', '127.0.0.1/32', ...(await smtp.start())]))
afterAll(async () => {
  smtp.stop()
  await site.stop()
})

async function receive(id: string, from: string, ...more: string[]): Promise<string> {
  const { key } = await site.api<{ key: string }>('POST', 'keys', { name: id, scopes: ['mail:receive'] })
  const subject = more.some(line => line.startsWith('Subject:')) ? [] : ['Subject: Price']
  const head = [`From: ${from}`, `To: ${MAILBOX}`, ...subject, `Message-ID: <${id}@example.org>`, ...more]
  const headers = { Authorization: `Bearer ${key}`, 'Content-Type': 'message/rfc822' }
  const body = [...head, '', `Question ${id}`].join('\r\n')
  const response = await fetch(`${site.base}v1/mail/inbound/mime`, { method: 'POST', headers, body })
  return ((await response.json()) as { session: string }).session
}

test('an agent at capacity answers a queued email, and then only the person in Cc', async () => {
  const admin = await site.logIn('/desk/admin/#routing')
  await admin.getByLabel('Unanswered tickets per agent').fill('1')
  await admin.keyboard.press('Enter')
  await poll(() => site.api('GET', 'rules')).toMatchObject({ ticket_limits: { capacity: 1 } })
  await site.api('PUT', 'channel-accounts/help', {
    platform: 'email',
    fields: { address: MAILBOX },
  })
  await site.cluster.agent('alder')
  const { agents } = await site.api<{ agents: { agent: string; name: string }[] }>('GET', 'agents')
  const alder = agents.find(({ name }) => name === 'alder')?.agent
  await site.api('PUT', `seats/${alder}`, { capacity: 1, teams: [] })
  const agent = await site.logIn('/desk/console/', 'alder')
  const conversation = (session: string) => poll(() => site.api('GET', `conversations/${session}`))
  await conversation((await site.customer('Mia')).session).toMatchObject({ agent: alder })
  await conversation(await receive('first', 'kim@home.example')).toMatchObject({ agent: alder })
  await agent.getByText('1 of 1 chats · 1 ticket').waitFor()

  const session = await receive('queued', CUSTOMER, `Cc: ${FITTER}`)
  await agent.goto(`${site.base}console/#all/${session}`)
  const recipients = () => agent.locator('.envelope-summary bdi').allTextContents()
  await poll(recipients).toEqual([CUSTOMER, FITTER])
  await conversation(session).toMatchObject({ state: 'waiting' })
  await replyField(agent).fill('It is 90.')
  await replyField(agent).press('Control+Enter')
  await poll(() => site.sentTo(session)).toEqual(['message: It is 90.'])
  await conversation(session).toMatchObject({ agent: alder })

  await receive('alone', FITTER, 'In-Reply-To: <queued@example.org>', 'References: <queued@example.org>')
  await poll(recipients).toEqual([FITTER])
  await agent.getByText('the customer, was not on this email').waitFor()
  await agent
    .locator('.envelope-status')
    .getByText(/^Without dee/)
    .waitFor()
  await agent.locator('.envelope-summary').click()
  await agent.getByRole('button', { name: 'Write to customer' }).waitFor()

  await replyField(agent).fill('Your trade price is 60.')
  await receive('again', CUSTOMER, 'In-Reply-To: <queued@example.org>', 'References: <queued@example.org>')
  await agent.getByRole('button', { name: 'Use these recipients' }).waitFor()
  expect(await recipients()).toEqual([FITTER])
})

test('the ticket screen keeps room for the thread, and sends to the recipients of the chosen email', async () => {
  await site.api('PUT', 'channel-accounts/help', {
    platform: 'email',
    fields: { address: MAILBOX },
  })
  const session = await receive('screen', 'ada@home.example', `Cc: ${FITTER}`)
  const agent = await site.logIn(`/desk/console/#all/${session}`)
  const main = agent.getByRole('main')
  const recipients = () => main.locator('.envelope-summary bdi').allTextContents()
  const threadHeight = async () => (await main.getByRole('log').boundingBox())?.height
  await main.getByRole('heading', { name: 'Price' }).waitFor()
  await main.getByRole('button', { name: 'Priority Normal' }).click()
  await main.getByRole('menuitem', { name: 'High' }).click()
  await main.getByRole('button', { name: 'Priority High' }).waitFor()

  const card = main.locator('.is-email').first()
  await card.getByRole('button', { name: 'Forward' }).click()
  const sideComposer = main.locator('.side-composer')
  await sideComposer.getByLabel('To', { exact: true }).fill('depot@trade.example')
  await sideComposer.getByPlaceholder('Add a message').fill('Is it in stock?')
  await poll(recipients).toEqual(['depot@trade.example'])
  await agent.keyboard.press('Control+Enter')
  const side = main.getByRole('list', { name: /^Side conversation with depot@/ })
  await side.getByRole('button', { name: 'Undo' }).waitFor()
  await poll(() => side.innerText()).toMatch(/Is it in stock.*From: .*ada@home.example.*Question screen/s)
  await side.getByRole('button', { name: 'Reply', exact: true }).click()
  await poll(recipients).toEqual(['depot@trade.example'])
  await sideComposer.locator('textarea').fill('We need two.')
  await sideComposer.getByRole('button', { name: 'Send' }).click()
  await side.locator('.email-body').getByText('We need two.').waitFor()

  await card.getByRole('button', { name: 'Reply all' }).click()
  await replyField(agent).fill('It is 90.\nIt ships today.')
  await poll(recipients).toEqual(['ada@home.example', FITTER])
  await poll(threadHeight).toBeGreaterThanOrEqual(500)
  await agent.evaluate(axe)
  expect.soft(await axeViolations(agent)).toEqual([])
  await main.getByRole('button', { name: 'Note', exact: true }).click()
  await poll(recipients).toEqual([])
  await main.locator('.email-composer').getByRole('button', { name: 'Reply' }).click()
  await card.getByRole('button', { name: 'Reply', exact: true }).click()
  await poll(recipients).toEqual(['ada@home.example'])

  // A phone of 780 px with a keyboard of 340 px.
  await agent.setViewportSize({ width: 390, height: 440 })
  await poll(threadHeight).toBeGreaterThanOrEqual(200)
  await main.getByRole('button', { name: 'Send and resolve' }).click()
  await poll(() => site.api('GET', `conversations/${session}`)).toMatchObject({ state: 'closed' })
  const { emails } = await site.api<SiteResponse<'ConversationEmails'>>('GET', `conversations/${session}/emails`)
  expect(emails.at(-1)).toMatchObject({ to: [{ address: 'ada@home.example' }], cc: [] })
  await agent.setViewportSize({ width: 1366, height: 768 })
  await openView(agent, 'Resolved')
  await agent.locator(`#row-${session}`).waitFor()
  await agent.context().close()
})

test('an agent gives a forwarded request to its customer, and merges it with their other email', async () => {
  await site.api('PUT', 'channel-accounts/help', {
    platform: 'email',
    fields: { address: MAILBOX },
  })
  const target = await receive('direct', 'finn@home.example')
  const ticket = async (session: string) =>
    (await site.api<SiteResponse<'Tickets'>>('GET', `tickets?sessions=${session}`)).tickets[0]
  await poll(async () => (await ticket(target))?.number).toBeTruthy()
  // The older ticket stays in a merge.
  const source = await receive('forwarded', 'rowan@office.example')
  const { number, customer } = (await ticket(target)) ?? {}
  const agent = await site.logIn(`/desk/console/#all/${source}`)
  const panel = agent.getByRole('complementary')
  const recipients = () => agent.locator('.envelope-summary bdi').allTextContents()
  const answerFirst = () =>
    agent.locator('.is-email').first().getByRole('button', { name: 'Reply', exact: true }).click()
  await answerFirst()
  await replyField(agent).fill('We have your request.')
  await poll(recipients).toEqual(['rowan@office.example'])
  await panel.getByRole('button', { name: 'Change customer' }).click()
  await agent.getByRole('dialog').getByRole('textbox').fill('finn@home.example')
  await agent.evaluate(axe)
  expect.soft(await axeViolations(agent)).toEqual([])
  await agent.keyboard.press('Enter')
  await poll(() => ticket(source)).toMatchObject({ customer })
  await poll(recipients).toEqual(['finn@home.example'])
  await answerFirst()
  await poll(recipients).toEqual(['rowan@office.example'])

  await panel.getByRole('button', { name: 'Merge conversations' }).click()
  await agent.getByRole('radio', { name: /same customer/ }).check()
  await agent.getByRole('button', { name: new RegExp(`^Merge #\\d+ into #${number}$`) }).click()
  await agent.waitForURL(`**/${target}`)
  await agent
    .getByRole('list', { name: /^Merged from/ })
    .getByText('Question forwarded')
    .waitFor()
  expect.soft(await axeViolations(agent)).toEqual([])
  await agent.goto(`${site.base}console/#all/${source}`)
  await agent.getByRole('button', { name: `Open #${number}` }).waitFor()
  await agent.getByRole('log').getByText('Question direct').waitFor()
})

test("a search hit names its email's author, not the ticket's customer", async () => {
  await site.api('PUT', 'channel-accounts/help', { platform: 'email', fields: { address: MAILBOX } })
  const session = await receive('stove', 'Mia <mia@home.example>', 'Cc: kit@home.example')
  const thread = ['In-Reply-To: <stove@example.org>', 'References: <stove@example.org>']
  expect(await receive('chimney', 'Kit <kit@home.example>', ...thread)).toBe(session)
  await poll(() => site.api('GET', 'search?q=chimney')).toMatchObject({ hits: [{ session }] })
  const agent = await site.logIn(`/desk/console/#all/${session}`)
  await agent.getByRole('log').getByText('Question chimney').waitFor()
  await agent.keyboard.press('Control+k')
  await agent.getByRole('dialog').getByRole('combobox').fill('chimney')
  await poll(() =>
    agent
      .getByRole('dialog')
      .getByRole('option', { name: /Question chimney/ })
      .innerText(),
  ).toContain('Kit')
  await agent.context().close()
})

test('a search for three digits says that an ending needs four', async () => {
  const agent = await site.logIn('/desk/console/#all')
  await agent.getByRole('navigation', { name: 'Views' }).waitFor()
  await agent.keyboard.press('Control+k')
  await agent.getByRole('dialog').getByRole('combobox').fill('731')
  await agent.getByRole('dialog').getByText('at least 4 digits').waitFor()
  await agent.getByRole('dialog').getByRole('option', { name: /731/ }).click()
  await agent.locator('.empty').getByText('at least 4 digits').waitFor()
  await agent.context().close()
})

test("the merge dialog finds another customer's ticket by its subject", async () => {
  await site.api('PUT', 'channel-accounts/help', { platform: 'email', fields: { address: MAILBOX } })
  const other = await receive('first-lamp', 'lou@home.example', 'Subject: Broken lantern')
  const session = await receive('second-lamp', 'max@home.example')
  await poll(() => site.api('GET', 'search?q=lantern')).toMatchObject({ hits: [{ session: other }] })
  const agent = await site.logIn(`/desk/console/#all/${session}`)
  await agent.getByRole('log').getByText('Question second-lamp').waitFor()
  await agent.keyboard.press('Control+k')
  await agent.getByRole('dialog').getByRole('option', { name: 'Merge conversations' }).click()
  await agent.getByRole('dialog').getByLabel('Ticket number or subject').first().fill('broken lantern')
  await poll(() => agent.getByRole('dialog').innerText()).toContain('lou@home.example')
  await agent.context().close()
})

test("Resolve asks about a merged ticket's second customer", async () => {
  const target = await receive('tent', 'gus@home.example')
  const source = await receive('pegs', 'hal@home.example')
  await poll(() => site.api('GET', `tickets?sessions=${target}`)).toMatchObject({
    tickets: [{ number: expect.any(Number) }],
  })
  const { head } = await site.api<{ head: number }>('GET', `conversations/${source}`)
  await site.api('POST', `conversations/${source}/ticket/merge`, { into: target, seen: head })
  const agent = await site.logIn(`/desk/console/#all/${target}`)
  const dialog = agent.getByRole('dialog')
  await agent
    .getByRole('list', { name: /^Merged from/ })
    .getByText('Question pegs')
    .waitFor()
  await agent.getByRole('main').getByRole('button', { name: 'Resolve', exact: true }).click()
  await dialog.getByText('Nobody has answered hal@home.example').waitFor()
  await dialog.getByRole('button', { name: 'Resolve' }).click()
  await poll(() => site.api('GET', `conversations/${target}`)).toMatchObject({ state: 'closed' })
  await agent.context().close()
})

test('a reply that Change customer has stopped is edited and sent to the new customer', async () => {
  const session = await receive('typo', 'ivy@hmoe.example')
  await poll(() => site.api('GET', `conversations/${session}`)).toMatchObject({
    state: expect.stringMatching(/open|waiting/),
  })
  const agent = await site.logIn(`/desk/console/#all/${session}`)
  const recipients = () => agent.locator('.envelope-summary bdi').allTextContents()
  await poll(recipients).toEqual(['ivy@hmoe.example'])
  await replyField(agent).fill('It is 90.')
  await replyField(agent).press('Control+Enter')
  await agent.getByRole('button', { name: 'Undo' }).waitFor()
  await site.api('POST', `conversations/${session}/ticket/customer`, { address: 'ivy@home.example' })
  await agent.getByRole('button', { name: 'Resend to ivy@hmoe.example' }).waitFor()
  await agent.getByRole('button', { name: 'Edit and resend' }).click()
  await agent.getByRole('button', { name: 'Write to customer' }).click()
  await poll(recipients).toEqual(['ivy@home.example'])
  expect(await replyField(agent).inputValue()).toBe('It is 90.')
  await agent.context().close()
})

test("a ticket shows its customer's updated order when the agent returns to the console", async () => {
  await site.api('PUT', 'channel-accounts/help', {
    platform: 'email',
    fields: { address: MAILBOX },
  })
  await site.api('PUT', 'attributes/visitor/last_order', { type: 'text' })
  const sync = (last_order: string) =>
    site.api('POST', 'customers', { user: '17', email: 'noa@home.example', attributes: { last_order } })
  await sync('500, paid')
  const ticket = { customer: { user: '17' }, mailbox: 'help', subject: 'Refund', text: 'It is too small.' }
  const { session } = await site.api<{ session: string }>('POST', 'tickets', ticket)
  const agent = await site.logIn(`/desk/console/#all/${session}`)
  const panel = agent.getByRole('complementary')
  await panel.getByText('500, paid').waitFor()
  await sync('500, refunded')
  await agent.evaluate(() => window.dispatchEvent(new Event('focus')))
  await panel.getByText('500, refunded').waitFor()
  await agent.context().close()
})

test('Send and resolve does not report an email as sent while the agent is offline', async () => {
  const session = await receive('tunnel', 'ola@home.example')
  const agent = await site.logIn(`/desk/console/#all/${session}`)
  await poll(() => agent.locator('.envelope-summary bdi').allTextContents()).toEqual(['ola@home.example'])
  await replyField(agent).fill('One moment.')
  await replyField(agent).press('Control+Enter')
  await poll(() => site.sentTo(session)).toEqual(['message: One moment.'])
  await replyField(agent).fill('It is 90.')
  await agent.context().setOffline(true)
  await agent.getByRole('button', { name: 'Send and resolve' }).click()
  await agent.locator('.undo:visible').getByText('Sending…').waitFor()
  await agent.context().setOffline(false)
  await poll(() => site.api('GET', `conversations/${session}`)).toMatchObject({ state: 'closed' })
  await agent.context().close()
})

test("a started reply follows the correction of its customer's address", async () => {
  const ticket = { customer: { user: 'pia', email: 'pia@hmoe.example' }, subject: 'Zipper', text: 'It is broken.' }
  const { session } = await site.api<{ session: string }>('POST', 'tickets', ticket)
  const agent = await site.logIn(`/desk/console/#all/${session}`)
  const recipients = () => agent.locator('.envelope-summary bdi').allTextContents()
  await poll(recipients).toEqual(['pia@hmoe.example'])
  await replyField(agent).fill('We will replace it.')
  await site.api('POST', 'customers', { user: 'pia', email: 'pia@home.example' })
  await poll(recipients).toEqual(['pia@home.example'])
  await replyField(agent).press('Control+Enter')
  const sentTo = async () => {
    const { emails } = await site.api<{ emails: { to: unknown }[] }>('GET', `conversations/${session}/emails`)
    return emails.at(-1)?.to
  }
  await poll(sentTo).toMatchObject([{ address: 'pia@home.example' }])
})

test("a stranger's answer joins the ticket with a mark, and is moved to a new ticket", async () => {
  const session = await receive('shed', 'una@home.example')
  expect(await receive('aside', 'val@trade.example', 'References: <shed@example.org>', `Cc: ${FITTER}`)).toBe(session)
  const agent = await site.logIn(`/desk/console/#all/${session}`)
  const card = agent.locator('.is-email').filter({ hasText: 'Question aside' })
  await card.getByText('New to this thread').waitFor()
  // The composer is one line until it is used.
  await replyField(agent).click()
  await agent.locator('.envelope-hint').getByText(FITTER).waitFor()
  await agent.evaluate(axe)
  expect.soft(await axeViolations(agent)).toEqual([])

  await card.hover()
  await card.locator('.message-menu button').click()
  await agent.getByRole('menuitem', { name: 'Move to a new ticket' }).click()
  await agent.waitForURL(url => !url.hash.includes(session))
  await card.waitFor()
  await agent.goto(`${site.base}console/#all/${session}`)
  await agent.getByRole('button', { name: 'Open ticket' }).waitFor()
  expect(await card.count()).toBe(0)
  await agent.context().close()
})
