// End-to-end encryption on two real nodes, from setup to key rotation. Each test builds on the previous one.
import { execFileSync } from 'node:child_process'
import { readdirSync, readFileSync, statSync } from 'node:fs'
import { join } from 'node:path'
import type { FrameLocator, Locator, Page } from 'playwright-core'
import { afterAll, beforeAll, expect, test } from 'vitest'
import type { EndToEndView, InboxPage } from '../api/types.ts'
import { createSiteKey, generateOwnerKey } from '../protocol/end-to-end/owner.ts'
import type { SessionEvent } from '../protocol/frames.ts'
import { replyField } from './desk.ts'
import { axe, axeViolations } from './screens.ts'
import { openWidget, startConversation, TestSite, writeInWidget } from './test-site.ts'

/** Every message, file name and file in these tests contains this word. */
const SECRET = 'zebrafinch'
const QUESTION = `My ${SECRET} card <b>被锁了</b>`
const REPLY = `I have unlocked the ${SECRET} card`
const NOTE = `Check the ${SECRET} limit`
const FILE = { name: `${SECRET}.html`, mimeType: 'text/html', buffer: Buffer.from(`<h1>${SECRET} statement</h1>`) }
const KEY_PATH = '/desk/v1/sites/demo/end-to-end'

const site = new TestSite()
/** Every HTTP request and socket frame that a page has sent. */
const sent: string[] = []
let admin: Page
let fern: Page
let alder: Page
let shop: Page
let panel: FrameLocator
let recoveryCode: string
let session: string

beforeAll(async () => {
  await site.start(2)
  site.proxy.servesDist = true
  site.proxy.pages['/blank'] = { body: '' }
  site.proxy.onRequest = (url, body) => sent.push(`${url} ${body}`)
  await site.cluster.agent('alder')
  await site.api('PUT', 'appearance', { typing_preview: true })
  await site.api('PUT', 'knowledge/cards', { questions: ['My card is locked'], answer: 'Call us.' })
})
afterAll(() => site.stop())

const button = (scope: Page | FrameLocator | Locator, name: string | RegExp) =>
  scope.getByRole('button', { name, exact: true })
const waitForMessage = (scope: Page | FrameLocator, text: string) =>
  scope.locator('.log').getByText(text).first().waitFor()
const eventsOf = async (id: string) =>
  (await site.api<{ events: SessionEvent[] }>('GET', `conversations/${id}/events?limit=200`)).events
const encryptedIn = async (id: string) => (await eventsOf(id)).filter(({ kind }) => kind === 'encrypted')

async function visit(path: string, existingPage?: Page): Promise<Page> {
  const page = existingPage ?? (await site.open('/blank'))
  page.on('websocket', socket => socket.on('framesent', ({ payload }) => sent.push(String(payload))))
  await page.goto(site.proxy.origin + path)
  return page
}

async function download(control: Locator): Promise<string> {
  const [file] = await Promise.all([control.page().waitForEvent('download'), control.click()])
  return readFileSync(await file.path(), 'utf8')
}

async function attach(scope: Page | FrameLocator) {
  const control = button(scope, 'Attach a file')
  const [chooser] = await Promise.all([control.page().waitForEvent('filechooser'), control.click()])
  await chooser.setFiles(FILE)
  await button(scope, `Remove ${FILE.name}`).waitFor()
}

async function submit(page: Page, name: string) {
  await button(page.getByRole('dialog'), name).click()
  await page.getByRole('dialog').waitFor({ state: 'detached' })
}

async function reply(page: Page, text: string) {
  await replyField(page).fill(text)
  await replyField(page).press('Enter')
}

async function expectAccessible(page: Page) {
  await page.evaluate(axe)
  expect(await axeViolations(page)).toEqual([])
}

test('a site without encryption loads no cryptography', async () => {
  const page = await visit('/')
  const chat = await startConversation(page)
  await writeInWidget(chat, 'A plain question')
  await chat.getByText('Delivered').waitFor()
  const loaded = await chat.locator('body').evaluate(() =>
    performance
      .getEntriesByType('resource')
      .map(({ name }) => name)
      .join(),
  )
  expect(loaded).toMatch(/assets\/online-/)
  expect(loaded).not.toMatch(/assets\/(suite|visitor-keys)-/)
  await button(chat, 'More').click()
  await chat.getByRole('menuitem', { name: 'End conversation' }).click()
  await chat.getByRole('alertdialog').getByRole('button', { name: 'End conversation' }).click()
  await waitForMessage(chat, 'You ended')
  await page.close()
})

test('an owner sets up encryption, and the install code gets the fingerprint', async () => {
  admin = await site.logIn('/desk/admin/#encryption')
  await button(admin, 'Set up encryption').click()
  recoveryCode = await admin.getByRole('dialog').locator('pre').innerText()
  await admin.getByLabel('I have saved the recovery code').check()
  await expectAccessible(admin)
  await submit(admin, 'Create keys')
  await admin.getByText('Approved', { exact: true }).waitFor()
  await admin.getByRole('switch').click()
  const fingerprint = await admin.locator('pre').innerText()
  await admin.getByRole('link', { name: 'Get the install code' }).click()
  const snippet = await admin.locator('pre', { hasText: `fingerprint: "${fingerprint}"` }).innerText()
  site.proxy.pages['/bank'] = { body: `<!doctype html><title>Bank</title>${snippet}` }
  await admin.goBack()
})

test('a visitor and an agent exchange texts and files', async () => {
  fern = await visit('/desk/console/', await admin.context().newPage())
  shop = await visit('/bank')
  panel = await startConversation(shop)
  await panel.getByText('End-to-end encrypted').waitFor()
  await attach(panel)
  await writeInWidget(panel, QUESTION)
  await fern.locator('.options .row', { hasText: QUESTION }).click()
  session = (await site.api<InboxPage>('GET', 'inbox?state=open')).lines[0]?.session ?? ''
  await waitForMessage(fern, QUESTION)
  expect(await download(fern.locator('button.document'))).toBe(String(FILE.buffer))

  // Drafts stay in both fields for long enough to be sent as a preview or a search.
  await replyField(fern).fill(REPLY)
  await panel.getByRole('textbox').fill(`A ${SECRET} draft`)
  await fern.locator('.is-draft', { hasText: '…' }).waitFor()
  await attach(fern)
  await reply(fern, REPLY)
  await waitForMessage(panel, REPLY)
  expect(await download(panel.locator('.they button.document'))).toBe(String(FILE.buffer))
  await expectAccessible(fern)
})

test('an agent can read transferred history once their device is approved', async () => {
  alder = await visit('/desk/console/', await site.logIn('/desk/console/', 'alder'))
  await button(alder, 'Request access').click()
  const fingerprint = await alder.locator('.device-fingerprint').innerText()
  await fern
    .getByRole('main')
    .getByRole('button', { name: /^Transfer/ })
    .click()
  await fern.getByRole('dialog').locator('textarea').fill(NOTE)
  await fern.getByRole('option', { name: /alder/ }).click()
  await alder.locator('.options .row').click()
  await waitForMessage(alder, "can't be read on this device")
  expect(await alder.content()).not.toContain(SECRET)
  expect(await replyField(alder).count()).toBe(0)
  await expectAccessible(alder)

  await button(admin, /^Approve alder/).click()
  await admin.getByLabel('Device fingerprint').fill('0'.repeat(32))
  await admin.keyboard.press('Enter')
  await admin.getByText("doesn't match this device").waitFor()
  await admin.getByLabel('Device fingerprint').fill(fingerprint.toUpperCase())
  await submit(admin, 'Approve')
  await expectAccessible(admin)
  for (const text of [QUESTION, REPLY, NOTE]) await waitForMessage(alder, text)
  await reply(alder, `Anything else, ${SECRET}?`)
  await waitForMessage(panel, 'Anything else')
})

test('a message survives a reload without a network, and keeps the conversation key', async () => {
  site.proxy.cut()
  await writeInWidget(panel, `No, ${SECRET} works`)
  await panel.getByText('Not sent yet').waitFor()
  await shop.reload()
  site.proxy.restore()
  panel = await openWidget(shop)
  await waitForMessage(panel, REPLY)
  await waitForMessage(alder, `No, ${SECRET} works`)
  const messages = (await encryptedIn(session)).filter(({ encrypted }) => !encrypted?.note)
  expect(messages).toHaveLength(4)
  expect(new Set(messages.map(({ encrypted }) => encrypted?.wrapped)).size).toBe(1)
})

test('both sides save a transcript without the notes', async () => {
  await button(panel, 'More').click()
  const visitorTranscript = await download(panel.getByRole('menuitem', { name: 'Transcript' }))
  await alder.locator('.conversation > header').getByRole('button', { name: /^More/ }).click()
  for (const page of [visitorTranscript, await download(alder.getByRole('menuitem', { name: /transcript/i }))]) {
    expect(page).toContain(REPLY)
    expect(page).toContain('&#60;b&#62;被锁了')
    expect(page).not.toContain(NOTE)
  }
})

test("an agent must accept the key of a visitor's second device", async () => {
  // The host page's copy of the token, without the keys in IndexedDB.
  const context = await site.browser.newContext({ storageState: await shop.context().storageState() })
  const other = await openWidget(await visit('/bank', await context.newPage()))
  await waitForMessage(other, "can't be read on this device")
  await writeInWidget(other, `My other ${SECRET}`)
  await button(alder, 'Accept new key').waitFor()
  await reply(alder, `Which ${SECRET}?`)
  await expectAccessible(alder)
  await expect.poll(() => replyField(alder).inputValue()).toBe(`Which ${SECRET}?`)
  await button(alder, 'Accept new key').click()
  await replyField(alder).press('Enter')
  await waitForMessage(other, 'Which')
  await context.close()
})

test('a removed device gets no new site key, and the recovery code decrypts everything', async () => {
  await button(alder, 'Resolve').click()
  await panel.getByText('Great').click()
  expect(await panel.getByRole('textbox').count()).toBe(0)
  await button(admin, /^Remove alder/).click()
  await submit(admin, 'Remove')
  await admin.getByText('A removed device has the current site key').waitFor()
  await button(admin, 'New site key').click()
  await submit(admin, 'Create')
  const { devices } = await site.api<EndToEndView>('GET', 'end-to-end')
  expect(devices.map(({ approval }) => approval?.number)).toEqual([2])
  await button(panel, 'New conversation').click()
  await writeInWidget(panel, `A second ${SECRET} question`)
  await expect.poll(async () => (await encryptedIn(session)).at(-1)?.encrypted?.key).toBe(2)
  await alder.goto(`${site.base}console/#all/${session}`)
  await waitForMessage(alder, "can't be read on this device")
  expect(await alder.content()).not.toContain(SECRET)
  await alder.close()

  const laptop = await site.logIn('/desk/admin/#encryption')
  await button(laptop, 'Enter recovery code').click()
  await laptop.getByRole('textbox').fill((await generateOwnerKey()).recoveryCode)
  await laptop.keyboard.press('Enter')
  await laptop.getByText("not the site's recovery code").waitFor()
  await laptop.getByRole('textbox').fill(recoveryCode)
  await submit(laptop, 'Unlock')
  await button(laptop, 'Approve this browser').click()
  await button(laptop, 'Approve this browser').waitFor({ state: 'detached' })
  await visit(`/desk/console/#all/${session}`, laptop)
  for (const text of [QUESTION, NOTE, 'A second']) await waitForMessage(laptop, text)
  await laptop.close()
})

// `make hpke-test` installs pyhpke and sets this variable.
test.runIf(process.env.HPKE_PYTHON)('pyhpke decrypts what Chromium encrypted', async () => {
  const input = JSON.stringify({
    node: `http://127.0.0.1:${site.cluster.nodes[1]?.port}`,
    recoveryCode,
    site: await site.api('GET', 'end-to-end'),
    events: await encryptedIn(session),
  })
  const script = join(import.meta.dirname, '../../scripts/hpke-open.py')
  const opened = JSON.parse(execFileSync(process.env.HPKE_PYTHON ?? '', [script], { input, encoding: 'utf8' }))
  expect(site.proxy.pages['/bank']?.body).toContain(`"${opened.fingerprint}"`)
  expect(opened.texts).toEqual([
    QUESTION,
    REPLY,
    NOTE,
    `Anything else, ${SECRET}?`,
    `No, ${SECRET} works`,
    `My other ${SECRET}`,
    `Which ${SECRET}?`,
    `A second ${SECRET} question`,
  ])
  expect(opened.files).toEqual([String(FILE.buffer), String(FILE.buffer)])
})

/** The host page can still call `send`, which must fail without sending anything. */
async function expectStopped(page: Page) {
  const before = sent.length
  const chat = await openWidget(page)
  await chat.getByText("it can't be encrypted").waitFor()
  await page.evaluate(text => window.$everdesk?.push(['send', text]), SECRET)
  await chat.getByText("Couldn't send").waitFor()
  expect(await chat.getByRole('textbox').count()).toBe(0)
  expect(sent.slice(before).join()).not.toContain('"send"')
  await page.close()
}

test('a swapped site key stops the widget', async () => {
  const real = await site.api<object>('GET', 'sites/demo/end-to-end')
  const { owner } = await generateOwnerKey()
  const other = await createSiteKey(owner)
  for (const swap of [{ ...other, signing_key: owner.signingKey }, { public_key: other.public_key }]) {
    site.proxy.pages[KEY_PATH] = {
      headers: { 'Content-Type': 'application/json' },
      body: JSON.stringify({ ...real, ...swap }),
    }
    await expectStopped(await visit('/bank'))
  }
  delete site.proxy.pages[KEY_PATH]
})

test('a browser without WebCrypto stops the widget', async () => {
  const page = await site.open('/blank')
  await page.addInitScript('delete Crypto.prototype.subtle')
  await expectStopped(await visit('/', page))
})

test('turning encryption off stops pages with a fingerprint, and open conversations stay encrypted', async () => {
  await admin.getByRole('switch').click()
  await submit(admin, 'Turn off')
  await button(admin, 'Delete all keys').waitFor()
  await expectStopped(await visit('/bank'))
  const { length } = await encryptedIn(session)
  site.addShopPage('/sends', '', `["send","Still ${SECRET}"]`)
  // Playwright's `route()` disables the browser's cache, which has the site's earlier settings.
  await shop.route('**/widget', route => route.continue())
  await shop.goto(`${site.proxy.origin}/sends`)
  await expect.poll(() => encryptedIn(session)).toHaveLength(length + 1)
})

test('no text, file or recovery code reaches a node', () => {
  const traffic = sent.join('\n')
  for (const seen of ['A plain question', '"typing"', 'encrypted.bin EDE1']) expect(traffic).toContain(seen)
  const secrets = [SECRET, recoveryCode, recoveryCode.replaceAll(' ', '')]
  expect(sent.filter(each => secrets.some(secret => each.includes(secret)))).toEqual([])
  for (const each of site.cluster.nodes) site.cluster.freeze(each)
  const files = site.cluster.nodes.flatMap(({ data }) => [
    `${data}.log`,
    ...readdirSync(data, { recursive: true, encoding: 'utf8' }).map(name => join(data, name)),
  ])
  const filesContaining = (text: string) =>
    files.filter(file => statSync(file).isFile() && readFileSync(file).includes(text))
  expect(filesContaining('A plain question')).not.toEqual([])
  expect(filesContaining(SECRET)).toEqual([])
})
