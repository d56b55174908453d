// A team moves its mailbox to Everdesk, with Postfix, Dovecot and three nodes. Run it with `make mail-story`.
import { execFileSync } from 'node:child_process'
import { resolve } from 'node:path'
import type { Page } from 'playwright-core'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { until } from '../cluster.ts'
import { replyField } from '../desk.ts'
import { TestSite } from '../test-site.ts'

const MAIL_PROGRAM = resolve(import.meta.dirname, '../../../scripts/mail-story.py')
const SUPPORT = 'support@shop.example'
const [DEE, KIM, MIA, NOA] = ['dee@example.org', 'kim@example.org', 'mia@example.org', 'noa@example.org']
const [INVOICE, ORDER] = ['Invoice 4471 is wrong', 'Cancel order 9920 · 取消订单']
/** A reply waits 30 s, and a failover can add to that. */
const SLOW = { timeout: 90_000 }

/** An email as Python's `email` package reads it. */
type Email = Record<'from' | 'to' | 'cc' | 'defects', string[]> &
  Record<'subject' | 'message-id' | 'in-reply-to' | 'references' | 'plain' | 'html', string>

const site = new TestSite()
let agent: Page

beforeAll(async () => {
  const dovecot = process.env.EVERDESK_TEST_DOVECOT
  if (!dovecot || !process.env.EVERDESK_TEST_SMTP) throw new Error('run this with `make mail-story`')
  process.env.SSL_CERT_FILE = `${dovecot}/ca.pem`
  // With one shard, the same leader reads the mailbox and sends the replies.
  await site.start(3, ['--shards', '1', '--webhook-allow', '127.0.0.1/32'])
  // A signature has the display name, and never the username.
  await site.api('PUT', 'me/profile', { name: 'Fern' })
  agent = await site.logIn()
})
afterAll(() => site.stop())

function send(id: string, headers: Record<string, string>, text: string) {
  const input = JSON.stringify({ headers: { To: SUPPORT, 'Message-ID': `<${id}@example.org>`, ...headers }, text })
  execFileSync(MAIL_PROGRAM, ['send'], { input })
}

function repliesTo(name: string): Email[] {
  const emails: Email[] = JSON.parse(execFileSync(MAIL_PROGRAM, ['read', name]).toString())
  return emails.filter(({ from }) => from.includes(SUPPORT))
}

const firstReplyTo = (name: string) => until(`${name} has a reply`, SLOW.timeout, () => repliesTo(name)[0])
const rows = () => agent.locator('.options .row:not(.done)')
const card = (text: string) => agent.locator('.is-email').filter({ hasText: text })
const undoButton = () => agent.getByRole('button', { name: 'Undo' })

async function openThread(subject: string, text: string) {
  await rows().filter({ hasText: subject }).click(SLOW)
  await card(text).waitFor()
  await agent.locator('.envelope').waitFor({ state: 'attached', ...SLOW })
}

async function reply(text: string) {
  await replyField(agent).fill(text)
  await replyField(agent).press('Control+Enter')
  await undoButton().waitFor()
}

test('an admin connects the mailbox, and its test email arrives', async () => {
  const admin = await site.logIn('/desk/admin/#channels')
  await admin.getByRole('button', { name: 'A shared mailbox' }).click()
  const field = (name: string) => admin.getByRole('dialog').getByLabel(name, { exact: true })
  await field('Name').fill('Support')
  await field('Provider').selectOption('other')
  await field('Email address').fill(SUPPORT)
  await field('Password').fill('open"sesame')
  await field('IMAP server').fill(process.env.EVERDESK_TEST_IMAP ?? '')
  await field('SMTP server').fill(process.env.EVERDESK_TEST_SMTP ?? '')
  await field('Signature').fill('{{agent.name}} from the tent shop')
  await admin.getByRole('dialog').getByRole('button', { name: 'Save' }).click()
  await admin.getByRole('button', { name: 'Send a test email' }).click()
  for (const result of ['Receiving Works', 'Sending Works']) await admin.getByText(result).waitFor(SLOW)
  await admin.context().close()
})

test('two people who use the contact form get a conversation each, and an undone reply stays here', async () => {
  const form = { From: 'Shop <noreply@shop.example>' }
  send('form-1', { ...form, 'Reply-To': `Mia <${MIA}>`, Subject: 'Contact form: sizes' }, 'Does it sleep three?')
  send('form-2', { ...form, 'Reply-To': `Kim <${KIM}>`, Subject: 'Contact form: poles' }, 'Do you sell poles?')
  await openThread('Contact form: sizes', 'Does it sleep three?')
  await card('Does it sleep three?').getByText(MIA).waitFor()
  await reply('It sleeps two.')
  await undoButton().click()
  await expect.poll(() => replyField(agent).inputValue()).toBe('It sleeps two.')
  await undoButton().waitFor({ state: 'detached' })
  await reply('It sleeps **three**.')

  const email = await firstReplyTo('mia')
  expect(email).toMatchObject({ to: [MIA], cc: [], subject: 'Re: Contact form: sizes', defects: [] })
  expect(email.html).toMatch(/<(strong|b)>three</)
  expect(email.plain).toContain('Fern from the tent shop')
  expect(email.plain + email.html).not.toContain('sleeps two')
  expect(repliesTo('kim')).toEqual([])
})

test('a reply keeps its topic and its Cc when a second topic arrives and the leader is killed', async () => {
  send('invoice', { From: `Dee <${DEE}>`, Cc: NOA, Subject: INVOICE }, 'You charged us twice.')
  await openThread(INVOICE, 'You charged us twice.')
  await card('You charged us twice.').getByText(NOA).waitFor()
  await reply('We have refunded the second charge.')
  send('order', { From: `Dee <${DEE}>`, Subject: ORDER }, 'We no longer need the stove.')
  site.cluster.killLeaderOf(decodeURIComponent(new URL(agent.url()).hash.split('/')[1] ?? ''))

  const email = await firstReplyTo('dee')
  expect(email).toMatchObject({ to: [DEE], cc: [NOA], subject: `Re: ${INVOICE}`, defects: [] })
  expect(email['in-reply-to']).toBe('<invoice@example.org>')
  expect(email.plain).toContain('We have refunded the second charge.')
  expect(await firstReplyTo('noa')).toEqual(email)

  const thread = { 'In-Reply-To': email['message-id'], References: `${email.references} ${email['message-id']}` }
  send('thanks', { From: `Noa <${NOA}>`, Cc: DEE, Subject: email.subject, ...thread }, 'The refund is in our books.')
  await card('The refund is in our books.').waitFor(SLOW)
  expect(await card('stove').count()).toBe(0)

  await openThread(ORDER, 'We no longer need the stove.')
  await reply('The order is canceled.')
  const second = await until('dee has a second reply', SLOW.timeout, () => repliesTo('dee')[1])
  expect(second).toMatchObject({ to: [DEE], cc: [], subject: `Re: ${ORDER}`, defects: [] })
  expect(second['in-reply-to']).toBe('<order@example.org>')
  expect(await card('We no longer need the stove.').count()).toBe(1)
})

test('a bounce brings a resolved conversation back', async () => {
  send('typo', { From: 'Lee <lee@example.org>', Subject: 'Spare pegs' }, 'Can I buy pegs?')
  await openThread('Spare pegs', 'Can I buy pegs?')
  await reply('Yes, in packs of ten.')
  await agent.getByRole('button', { name: 'Resolve', exact: true }).click()
  await rows().filter({ hasText: 'Spare pegs' }).filter({ hasText: 'Not delivered' }).click(SLOW)
  await agent.getByText('A message to lee@example.org was not delivered').first().waitFor()
  await agent.locator('.message').filter({ hasText: 'packs of ten' }).getByText('Not delivered.').waitFor()
})

test('nothing was received or sent twice', async () => {
  expect(['mia', 'kim', 'dee', 'noa'].map(name => repliesTo(name).length)).toEqual([1, 0, 2, 1])
  await agent.getByRole('navigation', { name: 'Views' }).getByRole('button', { name: 'All open' }).click()
  await expect.poll(() => rows().count()).toBe(5)
})
