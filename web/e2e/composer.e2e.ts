// Checks that an agent's text reaches the intended customer exactly once, as a reply or a note as intended.
import { createHmac } from 'node:crypto'
import type { Page } from 'playwright-core'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { TestAgent } from './agent.ts'
import { PASSWORD } from './cluster.ts'
import { attachFile, type Customer, TestSite } from './test-site.ts'

const site = new TestSite()
let page: Page
let secret: string

beforeAll(async () => {
  await site.start()
  site.proxy.servesDist = true
  await site.api('PUT', 'seats/a1', { capacity: 30, teams: [] })
  await site.api('PUT', 'macros/refund', {
    actions: [{ say: 'Refunded. '.repeat(30) }, { label: 'paid' }, { close: 'done' }],
  })
  secret = (await site.api<{ secret: string }>('PUT', 'identity-keys/page')).secret
  page = await site.logIn()
})
afterAll(() => site.stop())

const field = (where = page) => where.locator('.composer textarea')
const click = (name: string) => page.getByRole('button', { name, exact: true }).click()
const expectSent = ({ session }: Customer, sent: string[]) => expect.poll(() => site.sentTo(session)).toEqual(sent)
const expectDraft = (text: string, where = page) => expect.poll(() => field(where).inputValue()).toBe(text)
const stateOf = ({ session }: Customer) => site.api('GET', `conversations/${session}`)

const storedRows = () =>
  page.evaluate(
    () =>
      new Promise<string>(resolve => {
        const opening = indexedDB.open('everdesk')
        opening.onsuccess = () => {
          const rows = opening.result.transaction('rows').objectStore('rows').getAll()
          rows.onsuccess = () => resolve(JSON.stringify(rows.result))
        }
      }),
  )

async function open(name: string): Promise<Customer> {
  const customer = await site.customer(name)
  // The list may still be reordering, so a click at the row's position could hit its neighbor.
  // Without `pointerdown`, a shortcut within a second of the previous test's typing would count as text.
  for (const type of ['pointerdown', 'click']) await page.locator(`#row-${customer.session}`).dispatchEvent(type)
  await page.getByRole('textbox', { name: `Reply to ${name}` }).waitFor()
  return customer
}

async function send(text: string) {
  await page.keyboard.type(text)
  await page.keyboard.press('Enter')
}

test('a click on a row focuses the reply field', async () => {
  await site.customer('Other')
  const ann = await open('Ann')
  await send('Here is your refund')
  await expectSent(ann, ['message: Here is your refund'])
})

test('a sentence typed outside the composer runs no shortcut', async () => {
  const bob = await open('Bob')
  for (const sentence of ['Dear customer, yes', 'every refund is late']) {
    await page.keyboard.press('Escape')
    await send(sentence)
  }
  await field().click()
  await send('Still here')
  await expectSent(bob, ['message: Still here'])
  await expect.poll(() => stateOf(bob)).toMatchObject({ state: 'open' })
})

test('the composer stays on Note after a note is sent', async () => {
  const cat = await open('Cat')
  await click('Note')
  await send('Checked the order')
  await send('Looks like fraud')
  await expectSent(cat, ['note: Checked the order', 'note: Looks like fraud'])
})

test("a note's files stay with the note, and are never attached to a reply", async () => {
  const dan = await open('Dan')
  await click('Note')
  await attachFile(page, 'drop', 'dropped.txt')
  await attachFile(page, 'paste', 'pasted.txt')
  await click('Reply')
  await send('Hello')
  await expectSent(dan, ['message: Hello'])
  await click('Note')
  await page.keyboard.press('Enter')
  await expectSent(dan, ['message: Hello', 'note:  [dropped.txt] [pasted.txt]'])
  await page.locator('.note').getByRole('link', { name: 'pasted.txt' }).waitFor()
  await click('Reply')
  await send('Bye')
  await expect.poll(() => JSON.stringify(dan.chat.state.items)).toContain('Bye')
  expect(JSON.stringify(dan.chat.state.items)).not.toContain('.txt')
  const transcript = await (await dan.chat.transcript('html')).text()
  expect(transcript).toContain('Bye')
  expect(transcript).not.toContain('.txt')
})

test('a note is edited and deleted in place, also after the chat has ended', async () => {
  const dot = await open('Dot')
  const choose = async (name: string) => {
    await click('Note actions')
    await page.getByRole('menuitem', { name }).click()
  }
  await click('Note')
  await send('Card 4111')
  await click('Reply')
  await choose('Edit')
  await page.getByRole('textbox', { name: 'Edit note' }).fill('Card on file')
  await page.keyboard.press('Enter')
  await page.locator('.note-text').getByText('Card on file').waitFor()
  await expectSent(dot, ['note: Card on file'])
  await expectDraft('')
  dot.chat.endConversation()
  await page.getByText('This conversation is resolved').waitFor()
  await choose('Delete')
  await click('Delete')
  await page.getByText('This note was deleted').waitFor()
  expect(JSON.stringify(await site.api('GET', `conversations/${dot.session}/events`))).not.toContain('Card')
})

test('a mention that an edit adds notifies the teammate', async () => {
  const { session } = await open('Dov')
  await click('Note')
  await send('Refund?')
  await click('Reply')
  await click('Note actions')
  await page.getByRole('menuitem', { name: 'Edit' }).click()
  await page.getByRole('textbox', { name: 'Edit note' }).fill('Refund? @fern')
  await page.keyboard.press('Enter')
  await expect.poll(() => site.api('GET', 'me/seat')).toMatchObject({ mentions: [{ session }] })
})

test('macros run only from a reply, and list every step', async () => {
  const eve = await open('Eve')
  await field().fill('\\ref')
  await page.getByRole('listbox', { name: 'Macros' }).waitFor()
  await field().fill('')
  await click('Note')
  await send('\\ref')
  await expectSent(eve, ['note: \\ref'])
  await click('Reply')
  await page.keyboard.type('\\ref')
  await page.getByText('Resolve conversation').waitFor()
  await expect.poll(() => page.locator('.suggestions .keyboard-hints').textContent()).toContain('↵run')
  await page.keyboard.press('Enter')
  await expect.poll(() => stateOf(eve)).toMatchObject({ state: 'closed' })
})

test('a draft is shown after every reload', async () => {
  await open('Fay')
  await field().fill('Half a thought')
  await expect.poll(storedRows).toContain('Half a thought')
  for (let reloads = 0; reloads < 6; reloads++) {
    await page.reload()
    await expectDraft('Half a thought')
  }
  await expect.poll(() => field().evaluate(element => element === document.activeElement)).toBe(true)
})

test('an attached file survives a reload', async () => {
  const flo = await open('Flo')
  const notice = page.getByText('No longer attached: label.txt')
  const attached = page.getByRole('button', { name: 'Remove label.txt' })
  await attachFile(page, 'drop', 'label.txt')
  await attached.waitFor()
  await expect.poll(storedRows).toContain('label.txt')
  expect(await notice.count()).toBe(0)
  await page.reload()
  await attached.waitFor()
  expect(await notice.count()).toBe(0)
  await field().click()
  await send('Your label')
  await expectSent(flo, ['message: Your label [label.txt]'])
  await expect.poll(storedRows).not.toContain('label.txt')
  expect(await notice.count()).toBe(0)
})

test('tabs share a draft, and sending it clears both', async () => {
  const gus = await open('Gus')
  const other = await page.context().newPage()
  await other.goto(page.url())
  await other.getByRole('textbox', { name: 'Reply to Gus' }).waitFor()
  await field().fill('Only once')
  await expectDraft('Only once', other)
  await field(other).press('Enter')
  await expectDraft('')
  await expectSent(gus, ['message: Only once'])
  await other.close()
})

test('a reply is kept when the chat ends, and sent after reopening', async () => {
  const hal = await open('Hal')
  await field().pressSequentially('Your number is ')
  hal.chat.endConversation()
  await page.getByText('This conversation is resolved').waitFor()
  await page.getByText("so your draft can't be sent").waitFor()
  await send('R-1234')
  await expectDraft('Your number is R-1234')
  await click('Reopen and send')
  await expectSent(hal, ['message: Your number is R-1234'])
})

test('the palette transfers only if the query starts with "transfer"', async () => {
  const customer = await site.customer('Sam Hill')
  const ida = await open('Ida')
  const colleague = new TestAgent([site.base], await site.cluster.agent('Sam'))
  try {
    await page.reload()
    const search = async (text: string, first: RegExp) => {
      await page.getByRole('button', { name: 'Resolve', exact: true }).waitFor()
      await page.keyboard.press('Control+k')
      await page.getByRole('combobox').fill(text)
      await page.getByRole('dialog').getByRole('option', { name: first, selected: true }).waitFor()
      await page.keyboard.press('Enter')
    }
    await search('Sam', /Sam Hill/)
    await page.getByRole('main', { name: 'Conversation with Sam Hill' }).waitFor()
    await expect.poll(() => stateOf(ida)).toMatchObject({ agent: 'a1' })
    await search('transfer sam', /Transfer to Sam/)
    await expect.poll(() => stateOf(customer)).toMatchObject({ agent: 'a2' })
  } finally {
    colleague.stop()
  }
})

test('a reply is kept when a supervisor takes over, and does not become a note', async () => {
  const jo = await open('Jo')
  const supervisor = new TestAgent([site.base], await site.cluster.agent('sue', 'supervisor'))
  try {
    await field().pressSequentially('Your number is ')
    const { agents } = await site.api<{ agents: { agent: string; name: string }[] }>('GET', 'agents')
    await supervisor.post('transfer', { agent: agents.find(({ name }) => name === 'sue')?.agent }, jo.session)
    await page.getByRole('button', { name: 'Take over' }).waitFor()
    await send('R-1234')
    await expectDraft('Your number is R-1234')
    await click('Take over')
    await page.locator('.banner.assigned-elsewhere').waitFor({ state: 'detached' })
    await field().press('Enter')
    await expectSent(jo, ['message: Your number is R-1234'])
  } finally {
    supervisor.stop()
  }
})

test('a file that was refused earlier does not stop a reply that waits for an upload', async () => {
  const lou = await open('Lou')
  let finishUpload = () => {}
  const canFinish = new Promise<void>(done => {
    finishUpload = done
  })
  await page.route('**/attachments?name=*', route => canFinish.then(() => route.continue()), { times: 1 })
  const [chooser] = await Promise.all([page.waitForEvent('filechooser'), click('Attach a file')])
  await chooser.setFiles([
    { name: 'empty.txt', mimeType: 'text/plain', buffer: Buffer.from('') },
    { name: 'one.txt', mimeType: 'text/plain', buffer: Buffer.from('1') },
  ])
  await page.locator('.composer li.has-error').waitFor()
  await field().fill('Here it is')
  await field().press('Enter')
  finishUpload()
  await expectSent(lou, ['message: Here it is [one.txt]'])
})

test.each([
  ['is sent after the agent has left', '', ['message: Here it is [one.txt]']],
  ['stays a draft if the agent returns and edits it', 'Here it is, but', []],
])('a reply that waits for an upload %s', async (_, edited, sent) => {
  const max = await open('Max')
  let finishUpload = () => {}
  const canFinish = new Promise<void>(done => {
    finishUpload = done
  })
  await page.route('**/attachments?name=*', route => canFinish.then(() => route.continue()), { times: 1 })
  await attachFile(page, 'drop', 'one.txt')
  await field().fill('Here it is')
  await field().press('Enter')
  await page.getByText('This will be sent when the upload finishes.').waitFor()
  const ned = await open('Ned')
  if (edited) {
    await page.locator(`#row-${max.session}`).click()
    await expectDraft('Here it is')
    await field().fill(edited)
  }
  finishUpload()
  await page.locator('.composer').getByRole('progressbar').waitFor({ state: 'detached' })
  if (edited) await expectDraft(edited)
  await expectSent(max, sent)
  await expectSent(ned, [])
})

// This test revokes the token that the others use, so it comes last.
test('a reply to a visitor who left without an address says so, also after Resolve', async () => {
  const una = await open('Una')
  una.chat.stop()
  await field().fill('It is in stock')
  await page.keyboard.press('Enter')
  const notEmailed = page.getByRole('log').getByText('The visitor left without an address')
  await notEmailed.waitFor({ timeout: 30_000 })
  await site.api('POST', `conversations/${una.session}/close`, {})
  await page.evaluate(session => location.assign(`#all/${session}`), una.session)
  await page.reload()
  await notEmailed.waitFor()
})

async function signIn({ chat }: Customer, user: string): Promise<Customer> {
  const hash = createHmac('sha256', Buffer.from(secret, 'base64url')).update(user).digest('hex')
  await chat.identify({ hmac: { user, hash } })
  return { name: user, chat, session: chat.state.visitor?.session ?? '' }
}

test('the agent keeps the chat, the draft and the focus when the visitor signs in', async () => {
  const anonymous = await open('Vic')
  // The ticket then names the verified session before the conversation does.
  await page.route(`**/conversations/${anonymous.session}/pane?*`, route => setTimeout(() => route.continue(), 700))
  const typing = page.keyboard.type('Let me look at this order for you, and ', { delay: 80 })
  const user = await signIn(anonymous, 'vic')
  await typing
  await page.getByRole('list', { name: 'Before the visitor was identified' }).getByText('Hello').waitFor()
  await send('check')
  await expectSent(user, ['message: Let me look at this order for you, and check'])
})

test('an open dialog acts on the chat that continues after a sign-in', async () => {
  const anonymous = await open('Uma')
  await field().press('Escape')
  await page.keyboard.press('l')
  await page.getByRole('dialog').getByRole('combobox').fill('late')
  const user = await signIn(anonymous, 'uma')
  await page.locator('[aria-label="Before the visitor was identified"]').waitFor()
  await page.keyboard.press('Enter')
  await expect.poll(() => stateOf(user)).toMatchObject({ labels: ['late'] })
  await page.keyboard.press('Escape')
})

test('a question from before a sign-in is previewed and unread', async () => {
  const { session } = await signIn(await site.customer('Wen'), 'wen')
  const row = page.locator(`#row-${session}`)
  await row.getByText('Hello').waitFor()
  await row.getByText('1', { exact: true }).waitFor()
})

test('a draft is shown after a forced sign-in, and typing continues it', async () => {
  const kim = await open('Kim')
  await field().fill('Before the break')
  await expect.poll(storedRows).toContain('Before the break')
  await site.api('DELETE', 'agents/a1/logins')
  await page.getByLabel('Username').fill('fern')
  await page.getByLabel('Password').fill(PASSWORD)
  await page.keyboard.press('Enter')
  await page.getByRole('main', { name: `Conversation with ${kim.name}` }).waitFor()
  await expectDraft('Before the break')
  await field().press('End')
  await page.keyboard.type('!')
  await expect.poll(storedRows).toContain('Before the break!')
})
