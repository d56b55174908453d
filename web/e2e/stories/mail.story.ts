// Two agents work through a mailbox's first day, with Postfix, Dovecot and three nodes. Run it with `make mail-story`.
// The nodes have no mail flag, and email is set up only by connecting the mailbox.
// A reply waits 30 s, so a thread's steps are spread over the day.
// Their names start with the same word. To run one thread: make mail-story ARGS="-t 'forward:|finally:'".
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Browser, Page } from 'playwright-core'
import { afterAll, beforeAll, expect, test } from 'vitest'
import type { SiteResponse } from '../../api/schemas.ts'
import { launch, openAdminPage, openView } from '../browser.ts'
import { Cluster, PASSWORD, until } from '../cluster.ts'
import { replyField } from '../desk.ts'
import { TestProxy } from '../proxy.ts'
import { openWidget } from '../test-site.ts'
import { MailAgent } from './mail-agent.ts'
import { answering, type Email, MailWorld, SLOW, SUPPORT } from './mail-world.ts'

const BACKLOG = 60
/** The default number of unanswered tickets that an agent is assigned. */
const CAPACITY = 5
/** Longer than the three minutes after which an absent agent's chats return to the queue. */
const LUNCH_MS = 190_000
const NEW_PASSWORD = 'a new password'
const INVOICE = 'Invoice 4471 is wrong'
const HAMMOCK = 'Refund for a hammock'
const ORDER = 'Cancel order 9920 · 取消订单'

const world = new MailWorld()
/** The subject of each conversation that must exist. */
const subjects: string[] = []
let browser: Browser
let cluster: Cluster
let proxy: TestProxy
/** The owner uses only the admin pages until the evening, so that she gets no tickets. */
let admin: Page
let ana: MailAgent
let ben: MailAgent
let owner: MailAgent | undefined
let lunch: { since: number; rows: string[]; parcel: Parcel }

const at = (name: string) => `${name}@example.org`
const parcelOf = (n: number) => ({
  from: at(`customer${n}`),
  subject: `Parcel ${n} is late`,
  text: `Where is parcel ${n}?`,
})
type Parcel = ReturnType<typeof parcelOf>
const click = (name: string) => admin.getByRole('button', { name, exact: true }).last().click()
const field = (name: string) => admin.getByRole('dialog').getByLabel(name, { exact: true })
const banner = () => ben.page.locator('.broken-mailbox')

/** A customer starts a thread. */
function write(id: string, name: string, subject: string, text: string, headers: Record<string, string> = {}) {
  subjects.push(subject)
  world.send({ id, headers: { From: at(name), Subject: subject, ...headers }, text })
}

async function open(url: string): Promise<Page> {
  const context = await browser.newContext({ locale: 'en-US', viewport: { width: 1366, height: 768 } })
  context.setDefaultTimeout(20_000)
  const page = await context.newPage()
  await page.goto(url)
  return page
}

/** Opens the ticket that has waited longest in Ana's inbox. */
async function openParcel(): Promise<Parcel> {
  await ana.show('Your inbox')
  const parcel = parcelOf(Number(/Parcel (\d+)/.exec(await ana.rows.first().innerText())?.[1]))
  await ana.open(parcel.subject, 'Your inbox')
  return parcel
}

async function createSite() {
  const file = join(cluster.nodes[0]?.data ?? '', 'setup-link')
  const link = await until('the setup link exists', SLOW.timeout, () => existsSync(file) && readFileSync(file, 'utf8'))
  admin = await open(`${proxy.origin}/admin/${new URL(String(link).trim()).hash}`)
  await admin.getByLabel('Site name').fill('tents')
  await admin.getByLabel('Display name').fill('Fern')
  await admin.getByLabel('Username').fill('fern')
  await admin.getByLabel('Password').fill(PASSWORD)
  await click('Create site')
  await admin.getByRole('link', { name: 'Next: Installation' }).click()
  await click('Skip setup')
}

async function connectMailbox() {
  await openAdminPage(admin, 'Email')
  await click('Connect a mailbox')
  await field('Name').fill('Support')
  await field('Provider').selectOption('other')
  await field('Email address').fill(SUPPORT)
  await field('Password').fill('open"sesame')
  await field('IMAP server').fill(process.env.EVERDESK_TEST_IMAP ?? '')
  await field('SMTP server').fill(process.env.EVERDESK_TEST_SMTP ?? '')
  await field('Signature').fill('{{agent.name}} from the tent shop')
  await saveAndTestMailbox()
}

async function saveAndTestMailbox() {
  await click('Save')
  await click('Send a test email')
  for (const result of ['Receiving Works', 'Sending Works']) await admin.getByText(result).waitFor(SLOW)
  await click('Done')
}

async function invite(username: string, name: string): Promise<MailAgent> {
  await openAdminPage(admin, 'Teammates')
  await click('Invite teammate')
  await field('Username').fill(username)
  await field('Display name').fill(name)
  expect(await field('Role').inputValue()).toBe('agent')
  await click('Create invite link')
  const page = await open(await admin.getByRole('dialog').locator('pre').innerText())
  await click('Done')
  await page.getByLabel('Password', { exact: true }).fill(PASSWORD)
  await page.getByRole('button', { name: 'Save and sign in' }).click()
  const agent = new MailAgent(page, world)
  await until(`${name} has tickets`, SLOW.timeout, async () => (await agent.count('Your inbox')) === CAPACITY)
  return agent
}

/** Opens the owner's console. */
async function signInOwner(): Promise<MailAgent> {
  if (owner) return owner
  const page = await open(`${proxy.origin}/console/`)
  await page.getByLabel('Site').fill('tents')
  await page.getByLabel('Username').fill('fern')
  await page.getByLabel('Password').fill(PASSWORD)
  await page.keyboard.press('Enter')
  await page.getByRole('navigation', { name: 'Views' }).waitFor()
  owner = new MailAgent(page, world)
  return owner
}

/** The email's link that contains `part`. It must lead to the address at which the owner signed in. */
function linkIn(email: Email, part: string): string {
  const link = email.plain.split(/\s+/).find(word => word.includes(part)) ?? ''
  expect(link.slice(0, proxy.origin.length + 1)).toBe(`${proxy.origin}/`)
  return link
}

/** Sets a password with an emailed link, and leaves the console again. */
async function choosePassword(email: Email, password: string) {
  const page = await open(linkIn(email, '#invite.'))
  await page.getByLabel('Password', { exact: true }).fill(password)
  await page.keyboard.press('Enter')
  await page.getByRole('navigation', { name: 'Views' }).waitFor()
  await page.context().close()
}

beforeAll(async () => {
  const dovecot = process.env.EVERDESK_TEST_DOVECOT
  if (!dovecot || !process.env.EVERDESK_TEST_SMTP) throw new Error('run this with `make mail-story`')
  process.env.SSL_CERT_FILE = `${dovecot}/ca.pem`
  // With one shard, the same leader reads the mailbox and sends the replies.
  cluster = await Cluster.start(3, ['--shards', '1', '--webhook-allow', '127.0.0.1/32'])
  proxy = await TestProxy.start('/')
  proxy.nodes = cluster.nodes.map(({ port }) => port)
  browser = await launch()
  await createSite()
  await connectMailbox()
  const backlog = Array.from({ length: BACKLOG }, (_, index) => parcelOf(index + 1))
  subjects.push(...backlog.map(({ subject }) => subject))
  world.send(
    ...backlog.map(({ from, subject, text }, n) => ({
      id: `parcel-${n}`,
      headers: { From: from, Subject: subject },
      text,
    })),
  )
  ana = await invite('a.ortiz', 'Ana')
  ben = await invite('b.lund', 'Ben')
  await until('the rest is queued', SLOW.timeout, async () => (await ben.count('Queue')) === BACKLOG - 2 * CAPACITY)
}, 240_000)

afterAll(async () => {
  await browser?.close()
  proxy?.stop()
  await cluster?.stop()
})

// This is first, because an email that is being sent when its node dies may be sent twice.
test('failover: the leader is killed while a reply waits and a second topic arrives', async () => {
  write('invoice', 'dee', INVOICE, 'You charged us twice.', { Cc: at('noa') })
  await ben.open(INVOICE)
  await ben.card('You charged us twice.').getByText(at('noa')).waitFor()
  await ben.reply('We have refunded the second charge.')
  const texts = ['We have refunded the second charge.', 'You charged us twice.']
  world.expect({ to: [at('dee')], cc: [at('noa')], subject: `Re: ${INVOICE}`, texts })
  write('order', 'dee', ORDER, 'We no longer need the stove.')
  cluster.killLeaderOf(ben.session)

  await ben.open(ORDER)
  expect(await ben.card('We no longer need the stove.').count()).toBe(1)
  await ben.reply('The order is canceled.')
  const order = ['The order is canceled.', 'We no longer need the stove.']
  world.expect({ to: [at('dee')], subject: `Re: ${ORDER}`, texts: order })
})

test('backlog: Send and resolve brings the next ticket from the queue', async () => {
  const { from, subject, text } = await openParcel()
  await replyField(ana.page).fill(world.track('It arrives on Friday.'))
  await ana.button('Send and resolve').click()
  world.expect({ to: [from], subject: `Re: ${subject}`, texts: ['It arrives on Friday.', text] })
  await expect.poll(() => ana.count('Queue')).toBe(BACKLOG - 2 * CAPACITY - 1)
  await expect.poll(() => ana.count('Your inbox')).toBe(CAPACITY)
})

test('lunch: Ana asks a question, and closes her laptop', async () => {
  const parcel = await openParcel()
  await ana.reply('What is your postcode?')
  world.expect({ to: [parcel.from], subject: `Re: ${parcel.subject}`, texts: ['What is your postcode?', parcel.text] })
  // An answered ticket frees its place.
  await expect.poll(() => ana.rows.count()).toBe(CAPACITY + 1)
  const rows = await ana.rows.evaluateAll(all => all.map(row => row.id).sort())
  await ana.setStatus('Away')
  await ana.page.goto('about:blank')
  lunch = { since: Date.now(), rows, parcel }
})

test('teammate: Cleo is invited by email', async () => {
  await openAdminPage(admin, 'Teammates')
  await click('Invite teammate')
  await field('Username').fill('c.diaz')
  await field('Email address').fill(at('cleo'))
  await click('Send invitation')
  await choosePassword(await world.notice(at('cleo'), 'You are invited', /^Join .+ on Everdesk$/), PASSWORD)
})

test('teammate: Cleo resets her password by email', async () => {
  const page = await open(`${proxy.origin}/console/`)
  await page.getByLabel('Site').fill('tents')
  await page.getByRole('button', { name: 'Forgot password?' }).click()
  await page.getByLabel('Username or email').fill(at('cleo'))
  await page.getByRole('button', { name: 'Send reset link' }).click()
  await page.getByRole('heading', { name: 'Check your email' }).waitFor()
  await page.context().close()
  const email = await world.notice(at('cleo'), 'a request to reset your password', /^Reset your password for /)
  await choosePassword(email, 'purple tent pegs')
  world.expect({ to: [at('cleo')], subject: 'Your password was changed', texts: [] })
})

test("teammate: Cleo's reply-all ends the wait, and a stranger's answer joins the ticket", async () => {
  write('repair', 'pat', 'Torn flysheet', 'Can you patch it?', { Cc: at('cleo') })
  await ben.open('Torn flysheet')
  const thread = {
    Subject: 'Re: Torn flysheet',
    'In-Reply-To': '<repair@example.org>',
    References: '<repair@example.org>',
  }
  const headers = { From: at('cleo'), To: at('pat'), Cc: SUPPORT, ...thread }
  world.send({ id: 'repair-cleo', headers, text: 'Bring it in on Saturday.' })
  await ben.card('Bring it in on Saturday.').waitFor(SLOW)
  const turn = async () => (await ben.tickets()).find(({ session }) => session === ben.session)?.turn
  await expect.poll(turn, { interval: 500 }).toBe('theirs')

  world.send({ id: 'repair-kim', headers: { From: at('kim'), ...thread }, text: 'I will bring it for Pat.' })
  await ben.card('I will bring it for Pat.').getByText('New to this thread').waitFor(SLOW)
  await expect.poll(turn, { interval: 500 }).not.toBe('theirs')
})

test("erasure: Una writes in her own ticket and in Gus's, and Ben asks the depot", async () => {
  write('trip', 'gus', 'Gear for a club trip', 'We need six tents.', { Cc: at('una') })
  await ben.open('Gear for a club trip')
  const thread = { 'In-Reply-To': '<trip@example.org>', References: '<trip@example.org>' }
  const headers = { From: at('una'), Cc: at('gus'), Subject: 'Re: Gear for a club trip', ...thread }
  world.send({ id: 'trip-una', headers, text: 'I sleep in a hammock instead.' })
  await ben.card('I sleep in a hammock instead.').waitFor(SLOW)

  write('hammock', 'una', HAMMOCK, 'The hammock is too short.')
  await ben.open(HAMMOCK)
  await ben.forward('The hammock is too short.', at('depot'), 'Has the hammock come back?')
  subjects.push(`Fwd: ${HAMMOCK}`)
  const texts = ['Has the hammock come back?', 'The hammock is too short.']
  world.expect({ to: [at('depot')], subject: `Fwd: ${HAMMOCK}`, texts })
})

test('form: two people get a conversation each, and an undone reply returns to the draft', async () => {
  const form = (name: string) => ({ From: 'Shop <noreply@shop.example>', 'Reply-To': at(name) })
  write('form-1', 'mia', 'Contact form: sizes', 'Does it sleep three?', form('mia'))
  write('form-2', 'kim', 'Contact form: poles', 'Do you sell poles?', form('kim'))
  await ben.open('Contact form: sizes')
  await ben.card('Does it sleep three?').getByText(at('mia')).first().waitFor()
  await ben.reply('It sleeps two.')
  await ben.button('Undo').click()
  await expect.poll(() => replyField(ben.page).inputValue()).toBe('It sleeps two.')
  await ben.button('Undo').waitFor({ state: 'detached' })
  await ben.reply('It sleeps **three**.')
  const texts = ['It sleeps three.', 'Does it sleep three?']
  world.expect({ to: [at('mia')], subject: 'Re: Contact form: sizes', texts })
})

test('third party: Ben adds a fitter to his reply', async () => {
  write('awning', 'gus', 'Awning for a van', 'Can you fit it? My budget is 400.')
  await ben.open('Awning for a van')
  await ben.addCc(at('fitter'))
  await ben.reply('Our fitter will suggest a date.')
  // The fitter was not on the first email, so it is not quoted.
  const texts = ['Our fitter will suggest a date.']
  world.expect({ to: [at('gus')], cc: [at('fitter')], subject: 'Re: Awning for a van', texts })
})

test('forward: Ben asks the depot, without his note', async () => {
  write('zipper', 'ivy', 'Broken zipper', 'The zipper broke on day one.')
  await ben.open('Broken zipper')
  await ben.note('This is her third complaint.')
  await ben.forward('The zipper broke on day one.', at('depot'), 'Do we have a spare?')
  subjects.push('Fwd: Broken zipper')
  const texts = ['Do we have a spare?', 'The zipper broke on day one.']
  world.expect({ to: [at('depot')], subject: 'Fwd: Broken zipper', texts })
})

test('merge: two emails about one lantern get one reply', async () => {
  write('lantern', 'pat', 'Lantern flickers', 'My lantern flickers.')
  // The older ticket stays in a merge.
  await ben.find('Lantern flickers', 'Queue')
  write('lantern-again', 'pat', 'Any news', 'I wrote about my lantern.')
  await ben.open('Any news')
  await ben.page.getByRole('complementary').getByRole('button', { name: 'Merge conversations' }).click()
  await ben.page.getByRole('radio', { name: /Lantern flickers/ }).check()
  await ben.page.getByRole('button', { name: /^Merge #\d+ into #/ }).click()
  await ben.main.getByRole('heading', { name: 'Lantern flickers' }).waitFor()
  await ben.page
    .getByRole('list', { name: /^Merged from/ })
    .getByText('I wrote about my lantern.')
    .waitFor()
  await expect.poll(() => ben.recipients()).toEqual([at('pat')])
  await ben.reply('We are sending a new lantern.')
  const texts = ['We are sending a new lantern.', 'My lantern flickers.']
  world.expect({ to: [at('pat')], subject: 'Re: Lantern flickers', texts })
})

test('bounce: Ben answers an address that does not exist, and resolves', async () => {
  write('typo', 'lee', 'Spare pegs', 'Can I buy pegs?')
  await ben.open('Spare pegs')
  await ben.reply('Yes, in packs of ten.')
  await ben.button('Resolve').click()
})

test('failover: each topic has its own thread, and the person in Cc can answer', async () => {
  const email = await world.received(at('dee'), 'We have refunded the second charge.')
  expect(email['in-reply-to']).toBe('<invoice@example.org>')
  expect(await world.received(at('noa'), 'We have refunded the second charge.')).toEqual(email)
  expect((await world.received(at('dee'), 'The order is canceled.'))['in-reply-to']).toBe('<order@example.org>')
  const headers = { From: at('noa'), Cc: at('dee'), ...answering(email) }
  world.send({ id: 'thanks', headers, text: 'The refund is in our books.' })
  await ben.open(INVOICE, 'Your inbox')
  await ben.card('The refund is in our books.').waitFor(SLOW)
  expect(await ben.card('stove').count()).toBe(0)
})

test("lunch: Ana's customer answers, and the ticket stays hers", async () => {
  const email = await world.received(lunch.parcel.from, 'What is your postcode?')
  world.send({ id: 'postcode', headers: { From: lunch.parcel.from, ...answering(email) }, text: 'It is AB1 2CD.' })
  const row = await ben.find(lunch.parcel.subject, 'All open')
  await row.filter({ hasText: 'It is AB1 2CD.' }).filter({ hasText: 'Ana' }).waitFor(SLOW)
})

test('form: the reply has its formatting, and is signed with the display name', async () => {
  const email = await world.received(at('mia'), 'It sleeps three.')
  expect(email.html).toMatch(/<(strong|b)>three</)
  expect(email.plain).toContain('Ben from the tent shop')
})

test('third party: the fitter and Ben talk without the customer', async () => {
  const email = await world.received(at('fitter'), 'Our fitter will suggest a date.')
  world.send({ id: 'trade', headers: { From: at('fitter'), ...answering(email) }, text: 'My trade price is 250.' })
  await (await ben.find('Awning for a van', 'Your inbox')).getByText('To review').waitFor(SLOW)
  await ben.open('Awning for a van', 'Your inbox')
  await ben.card('My trade price is 250.').getByText('the customer, was not on this email').waitFor()
  await expect.poll(() => ben.recipients()).toEqual([at('fitter')])
  await ben.reply('Agreed, and we charge 380.')
  const texts = ['Agreed, and we charge 380.', 'My trade price is 250.', 'Our fitter will suggest a date.']
  world.expect({ to: [at('fitter')], subject: 'Re: Awning for a van', texts })
})

test("forward: the depot's answer appears in the ticket, and the reply goes to the customer", async () => {
  const email = await world.received(at('depot'), 'Do we have a spare?')
  world.send({ id: 'spare', headers: { From: at('depot'), ...answering(email) }, text: 'One is left, from a return.' })
  await ben.open('Broken zipper', 'All open')
  await ben.side(at('depot')).getByText('One is left, from a return.').waitFor(SLOW)
  await expect.poll(() => ben.recipients()).toEqual([at('ivy')])
  await ben.reply('A new zipper is on its way.')
  const texts = ['A new zipper is on its way.', 'The zipper broke on day one.']
  world.expect({ to: [at('ivy')], subject: 'Re: Broken zipper', texts })
})

test('merge: an email in the merged thread joins the remaining ticket', async () => {
  const thread = { 'In-Reply-To': '<lantern-again@example.org>', References: '<lantern-again@example.org>' }
  const headers = { From: at('pat'), Subject: 'Re: Any news', ...thread }
  world.send({ id: 'lantern-address', headers, text: 'Please use my office address.' })
  await ben.open('Lantern flickers', 'Your inbox')
  await ben.card('Please use my office address.').waitFor(SLOW)
})

test('bounce: the resolved ticket returns to Ben', async () => {
  await (await ben.find('Spare pegs', 'Your inbox')).getByText('Not delivered').waitFor(SLOW)
  await ben.open('Spare pegs', 'Your inbox')
  await ben.main.getByText('A message to lee@example.org was not delivered').first().waitFor()
  await ben.card('packs of ten').getByText('Not delivered.').waitFor()
})

test('junk: the provider files an email under Junk', () => {
  world.append('Junk', { id: 'prize', headers: { From: at('noa'), Subject: 'You have won' }, text: 'Claim a prize.' })
})

test('mail program: an answer from the Sent folder joins its ticket, and is not sent again', async () => {
  write('stove', 'kim', 'Gas for the stove', 'Which gas fits?')
  await ben.open('Gas for the stove')
  const thread = { 'In-Reply-To': '<stove@example.org>', References: '<stove@example.org>' }
  const headers = { From: SUPPORT, To: at('kim'), Subject: 'Re: Gas for the stove', ...thread }
  const answer = { id: 'phone', headers, text: 'Any threaded canister fits.' }
  world.send(answer)
  world.append('Sent', answer)
  world.expect({ to: [at('kim')], subject: headers.Subject, texts: [answer.text] })
  await ben.card(answer.text).waitFor(SLOW)
  const turn = async () => (await ben.tickets()).find(({ session }) => session === ben.session)?.turn
  await expect.poll(turn, { interval: 500 }).toBe('theirs')
})

test("failover: the reply's copy in Sent is not shown as a second email", async () => {
  await ben.open(INVOICE, 'Your inbox')
  await expect.poll(() => ben.card('We have refunded the second charge.').count()).toBe(1)
})

test('junk: the email is listed under Filtered', async () => {
  await openView(ben.page, 'Filtered')
  await until('the email is listed', SLOW.timeout, async () => {
    await ben.page.getByRole('button', { name: 'Refresh' }).click()
    await ben.page.waitForTimeout(1000)
    return ben.page.getByText('You have won').count()
  })
})

test('password: it changes at the provider, while a reply waits and a customer writes', async () => {
  write('mat', 'kim', 'Sleeping mat', 'How thick is the mat?')
  await ben.open('Sleeping mat')
  await ben.reply('It is five centimeters thick.')
  world.changePassword(NEW_PASSWORD)
  const texts = ['It is five centimeters thick.', 'How thick is the mat?']
  world.expect({ to: [at('kim')], subject: 'Re: Sleeping mat', texts })
  write('pump', 'mia', 'Air pump', 'Is a pump included?')
})

test('password: the banner tells Ben, and his reply is not shown as sent', async () => {
  await banner().getByText("Support can't send or receive email.").waitFor(SLOW)
  await banner().getByText('rejected its password').waitFor()
  const reply = ben.card('It is five centimeters thick.')
  await reply.getByText('Not sent yet: password rejected. It will be retried until').waitFor(SLOW)
})

test('password: the owner enters the new one, and both emails arrive', async () => {
  await openAdminPage(admin, 'Email')
  await admin.getByRole('button', { name: /^Edit Support/ }).click()
  await field('Password').fill(NEW_PASSWORD)
  await saveAndTestMailbox()
  await world.received(at('kim'), 'It is five centimeters thick.')
  await ben.card('It is five centimeters thick.').getByText('Sent', { exact: true }).waitFor()
  await banner().waitFor({ state: 'detached', ...SLOW })
  await ben.find('Air pump', 'Queue')
})

test('lunch: Ana returns to the same tickets', async () => {
  await until('lunch is over', 2 * LUNCH_MS, () => Date.now() - lunch.since > LUNCH_MS)
  await ana.page.goto(`${proxy.origin}/console/`)
  await expect.poll(() => ana.rows.evaluateAll(all => all.map(row => row.id).sort())).toEqual(lunch.rows)
  await ana.setStatus('Online')
  await ana.open(lunch.parcel.subject, 'Your inbox')
  await ana.card('It is AB1 2CD.').waitFor()
})

test('erasure: search finds nothing of Una, and the other ticket stays', async () => {
  await world.received(at('depot'), 'Has the hammock come back?')
  const fern = await signInOwner()
  const api = await fern.api()
  const sessionsWith = async (word: string) => {
    const { hits } = await api.get<SiteResponse<'SearchView'>>(`search?q=${word}`)
    return new Set(hits.map(({ session }) => session)).size
  }
  const customers = async () => (await api.get<SiteResponse<'Customers'>>(`customers?q=${at('una')}`)).customers
  await expect.poll(() => sessionsWith('hammock'), SLOW).toBe(3)
  const [una] = await customers()
  await fern.page.goto(`${proxy.origin}/console/#customers/${una?.session}`)
  await fern.page.getByRole('button', { name: 'Erase', exact: true }).click()
  await fern.page
    .getByRole('dialog')
    .getByRole('button', { name: /^Erase/ })
    .click()
  await fern.page.waitForURL('**#customers')
  for (const subject of [HAMMOCK, `Fwd: ${HAMMOCK}`]) subjects.splice(subjects.indexOf(subject), 1)

  await expect.poll(() => sessionsWith('hammock'), SLOW).toBe(0)
  await expect.poll(customers, SLOW).toEqual([])
  await ben.open('Gear for a club trip', 'All open')
  await ben.card('We need six tents.').waitFor()
  expect(await ben.main.getByText('hammock').count()).toBe(0)
})

// This is last, because it closes the shop.
test('night: Fay corrects her address, and gets the answer there', async () => {
  const api = await (await signInOwner()).api()
  const days = [{ date: '2099-01-01', open: [{ from: '09:00', to: '18:00' }] }]
  await api.write('PUT', 'rules', { hours: { zone: 'UTC', days } })
  // The default delay is longer than the story can wait.
  await api.write('PUT', 'mail', { missed_after_s: 2 })
  await expect.poll(() => api.get('sites/tents/widget'), SLOW).toMatchObject({ open: false, email_replies: true })
  proxy.pages['/shop'] = {
    body: '<!doctype html><script>$everdesk=[["boot",{site:"tents"}]]</script><script async src="/widget.js"></script>',
  }
  const shop = await open(`${proxy.origin}/shop`)
  const panel = await openWidget(shop)
  await panel.getByRole('button', { name: 'Leave a message' }).click()
  await panel.getByLabel('Name').fill('Fay')
  await panel.getByLabel('Email').fill(at('fey'))
  await panel.getByLabel('Message').fill(world.track('Is the tipi in stock?'))
  await panel.locator('[type=submit]').click()
  await panel.getByText(`We'll reply to ${at('fey')}`).waitFor()
  await panel.getByRole('button', { name: 'Change', exact: true }).click()
  await panel.getByLabel('Get our reply by email').fill(at('fay'))
  await panel.getByRole('button', { name: 'Save' }).click()
  const { session } = await until('the chat has the new address', SLOW.timeout, async () => {
    const { lines } = await api.get<{ lines: { session: string; email?: string }[] }>('inbox?state=waiting&limit=100')
    return lines.find(({ email }) => email === at('fay'))
  })
  await shop.context().close()

  const { agent } = (await (await ben.api()).get<{ agent: { agent: string } }>('me')).agent
  await api.write('POST', `conversations/${session}/transfer`, { agent })
  await ben.page.goto(`${proxy.origin}/console/#all/${session}`)
  await replyField(ben.page).fill(world.track('The tipi ships on Monday.'))
  await replyField(ben.page).press('Enter')
  const request = await world.notice(at('fay'), 'please confirm below', /^New messages from /)
  const confirmation = await open(linkIn(request, '/v1/confirm/'))
  await confirmation.getByText(at('fay')).waitFor()
  await confirmation.getByRole('button', { name: 'Send messages to this address' }).click()
  const texts = ['The tipi ships on Monday.', 'Is the tipi in stock?']
  const answer = await world.notice(at('fay'), 'The tipi ships on Monday.', /^New messages from /, texts)

  world.send({ id: 'tipi', headers: { From: at('fay'), ...answering(answer) }, text: 'Then I will order two.' })
  await ben.main.getByRole('log').getByText('Then I will order two.').waitFor(SLOW)
})

test('finally: each inbox has exactly the emails that were meant for it', async () => {
  await expect.poll(() => world.inboxes(), { ...SLOW, interval: 2000 }).toEqual(world.expectedInboxes())
})

test('finally: each thread is one conversation', async () => {
  // A chat has no subject.
  expect((await ben.tickets()).flatMap(({ subject }) => subject || []).sort()).toEqual(subjects.sort())
})
