// An admin sets up a bot in the admin pages, and each setting changes what visitors get in the widget.

import { execFileSync } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { FrameLocator, Page } from 'playwright-core'
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest'
import { openAdminPage } from './browser.ts'
import { until } from './cluster.ts'
import { removeDemoBot } from './demo-bot.ts'
import { openWidget, TestSite, writeInWidget } from './test-site.ts'

const TRAINED_WITHIN_MS = 30_000
const FAQ = [
  [
    'Returns',
    'You can return any item within **30 days**.',
    'How do I return an item?',
    'Can I send this back?',
    'What is your return policy?',
    'I want to return my order',
  ],
  [
    'Delivery time',
    'Delivery takes three days.',
    'How long does delivery take?',
    'When will my parcel arrive?',
    'How fast is delivery?',
    'What is the delivery time?',
  ],
  [
    'Payment',
    'We accept cards and bank transfers.',
    'How can I pay?',
    'Do you accept credit cards?',
    'Which payment methods do you have?',
    'Can I pay by card?',
  ],
] as const
/** Close enough for the default threshold, but not for the highest. */
const QUESTION = 'send it back?'
const ANSWER = 'You can return any item within 30 days.'

const site = new TestSite()
let admin: Page
const errors: string[] = []

beforeAll(async () => {
  await site.start()
  await removeDemoBot(site.base, site.token)
  site.addShopPage('/repairs')
  admin = await site.logIn('/desk/admin/#bots')
  admin.on('pageerror', error => errors.push(String(error)))
})
afterAll(() => site.stop())

const dialog = () => admin.getByRole('dialog').last()
const click = (name: string) => admin.getByRole('button', { name, exact: true }).last().click()
const follow = (name: string) => admin.getByRole('main').getByRole('link', { name, exact: true }).click()

async function submit(button = 'Save') {
  await click(button)
  await dialog().waitFor({ state: 'detached' })
}

async function chooseFile(name: string, content: string | Buffer) {
  await dialog()
    .locator('input[type=file]')
    .setInputFiles({ name, mimeType: 'application/octet-stream', buffer: Buffer.from(content) })
}

/** Repeats the bot test until it shows `text`, because training happens in the background. */
async function expectTestResult(question: string, text: string) {
  await admin.getByLabel('Question').fill(question)
  await until(`the test shows "${text}"`, TRAINED_WITHIN_MS, async () => {
    await Promise.all([admin.waitForResponse(/\/test$/), click('Run test')])
    return (await admin.locator('.test-result').innerText()).includes(text)
  })
}

/** A new visitor asks a question on a page of the shop. */
async function visit(path: string, question: string, check: (widget: FrameLocator) => Promise<unknown>) {
  const page = await site.open(path)
  const widget = await openWidget(page)
  await widget.getByRole('button', { name: 'Send us a message' }).click()
  await writeInWidget(widget, question)
  await check(widget)
  await page.context().close()
}

const getsAnswer = (answer: string) => (widget: FrameLocator) => widget.getByRole('log').getByText(answer).waitFor()

/** Checks that a visitor's conversation goes to the queue, and that no bot writes in it. */
async function expectNoBot(path: string, question: string) {
  await visit(path, question, async widget => {
    await until('the conversation is in the queue', TRAINED_WITHIN_MS, async () => {
      const { lines } = await site.api<{ lines: { text: string }[] }>('GET', 'inbox?state=waiting')
      return lines.some(({ text }) => text === question)
    })
    expect(await widget.getByText('Shop assistant').count()).toBe(0)
  })
}

test('importing entries and creating a bot makes the bot answer', async () => {
  await follow('Add entries')
  await click('Import')
  const rows = FAQ.flatMap(([title, answer, ...questions]) =>
    questions.map(question => `${title};${question};${answer}`),
  )
  await chooseFile('faq.csv', ['Title;Question;Answer', ...rows, 'Stores;Where are your stores?;'].join('\r\n'))
  await dialog().getByText('Found 3 entries: 3 new, 0 changed').waitFor()
  await expect.poll(() => dialog().locator('.notice').innerText()).toContain('no answer')
  expect(await site.api('GET', 'knowledge')).toMatchObject({ total: 0 })
  await click('Import 3 entries')
  await dialog().getByText('Imported 3 entries').waitFor()
  await submit('Done')

  await follow('Create a bot')
  await click('New bot')
  await dialog().getByLabel('Name', { exact: true }).fill('Shop assistant')
  await submit()
  await admin.getByText('Ready').waitFor({ timeout: TRAINED_WITHIN_MS })
  await expectTestResult(QUESTION, ANSWER)
  await visit('/', QUESTION, async widget => {
    await getsAnswer(ANSWER)(widget)
    await expect.poll(() => widget.getByRole('log').locator('strong').innerText()).toBe('30 days')
    await widget.getByText('Shop assistant').first().waitFor()
  })
})

test('a high threshold turns answers into suggestions, until a lower one is adopted', async () => {
  await click('Edit Shop assistant')
  await dialog().getByText('Answers and handoffs').click()
  await dialog().getByLabel('Confidence threshold (%)').fill('100')
  await submit()
  await visit('/', QUESTION, async widget => {
    await widget
      .getByRole('button', { name: /return/i })
      .first()
      .waitFor()
    expect(await widget.getByText(ANSWER).count()).toBe(0)
  })
  await click('Check accuracy')
  await dialog().getByText('12 of your phrasings').waitFor({ timeout: TRAINED_WITHIN_MS })
  await click('Use threshold 20%')
  await dialog().getByRole('button', { name: 'In use: 20%' }).waitFor()
  await submit('Done')
  await visit('/', QUESTION, getsAnswer(ANSWER))
})

test('a condition limits the bot to one page', async () => {
  await click('Edit Shop assistant')
  await click('Add condition')
  await dialog().getByLabel('Field', { exact: true }).selectOption('Page URL')
  await dialog().getByLabel('Operator').selectOption('contains')
  await dialog().getByLabel('Value', { exact: true }).fill('/repairs')
  await submit()
  await expectNoBot('/', 'How can I pay?')
  await visit('/repairs', QUESTION, getsAnswer(ANSWER))
})

test('a link opens an entry, and visitors get its new answer', async () => {
  await admin.goto(`${site.base}admin/#bots/knowledge/${encodeURIComponent('Delivery time')}`)
  await dialog().getByLabel('Title').fill('Payment')
  await click('Save')
  await dialog().getByText('This name is already in use').waitFor()
  await dialog().getByLabel('Title').fill('配送 & delivery?')
  await dialog().getByLabel('Answer', { exact: true }).fill('Delivery now takes two days.')
  await submit()
  await admin.getByText('3 entries').waitFor()
  await openAdminPage(admin, 'Bots')
  await expectTestResult('How fast is delivery?', 'two days')
  await visit('/repairs', 'How fast is delivery?', getsAnswer('Delivery now takes two days.'))
})

test('a phrasing that another entry already uses triggers a warning', async () => {
  await openAdminPage(admin, 'Help center')
  await click('New entry')
  await dialog().getByLabel('Title').fill('Cards')
  await dialog().getByLabel('Phrasings').fill('do you accept credit cards')
  await dialog().getByLabel('Answer', { exact: true }).fill('Yes.')
  await submit()
  await admin.getByRole('alert').getByRole('link', { name: 'Payment' }).waitFor()
  await click('Remove Cards')
  await submit('Remove')
  await admin.getByText('3 entries').waitFor()
})

test('an export can be imported without changes', async () => {
  const [download] = await Promise.all([admin.waitForEvent('download'), click('Export')])
  await click('Import')
  await chooseFile(download.suggestedFilename(), readFileSync(await download.path()))
  await dialog().getByText('Found 3 entries: 0 new, 0 changed').waitFor()
  await submit('Cancel')
})

test('a damaged model file is rejected, and the bot keeps answering', async () => {
  await openAdminPage(admin, 'Bots')
  await click('More actions for Shop assistant')
  await admin.getByRole('menuitem', { name: 'Model file' }).click()
  await chooseFile('shop.model', 'not a model')
  await dialog().getByText("Couldn't use this model file.").waitFor()
  await submit('Done')
  await expectTestResult(QUESTION, ANSWER)
})

test('a model file replaces training until it is removed', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'everdesk-model-'))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  const [questions, model] = [join(folder, 'questions.jsonl'), join(folder, 'shop.model')]
  const lines = [
    { text: 'Settle the invoice', label: 'Payment' },
    { text: QUESTION, label: 'Returns' },
  ]
  writeFileSync(questions, lines.map(line => JSON.stringify(line)).join('\n'))
  execFileSync(process.env.EVERDESK_BIN ?? '', ['knowledge', 'train', '--train', questions, '--out', model], {
    stdio: 'pipe',
  })
  const openModel = async () => {
    await click('More actions for Shop assistant')
    await admin.getByRole('menuitem', { name: 'Model file' }).click()
  }
  await openModel()
  await chooseFile('shop.model', readFileSync(model))
  await dialog().getByText('uses an uploaded model file').waitFor()
  await submit('Done')
  await expectTestResult('settle the invoice now', 'We accept cards')
  await openModel()
  await click('Remove model file')
  await click('Remove')
  await dialog().getByText('trains itself').waitFor()
  await submit('Done')
  await expectTestResult('how fast is the delivery', 'two days')
})

test('switching the bot off hands off its conversations and sends new ones to agents', async () => {
  await visit('/repairs', QUESTION, async widget => {
    await getsAnswer(ANSWER)(widget)
    await admin.getByRole('switch', { name: 'Shop assistant' }).click()
    await widget.getByRole('button', { name: 'Talk to a person' }).waitFor({ state: 'detached' })
  })
  await expectNoBot('/repairs', 'Can I pay by card?')
})

test('the reports and the entries count what the bot did', async () => {
  const row = admin.getByRole('row').filter({ hasText: 'Shop assistant' })
  await openAdminPage(admin, 'Reports')
  await row.waitFor()
  // Six conversations, five answers, none resolved, and all handed off when the bot was switched off.
  await expect.poll(() => row.getByRole('cell').allInnerTexts()).toEqual(['Shop assistant', '6', '5', '0', '0', '6'])
  const buttons = await row.getByRole('button').all()
  expect(buttons).toHaveLength(3)
  for (const button of buttons) {
    const count = Number(await button.innerText())
    await button.click()
    await expect.poll(() => dialog().getByRole('link').count()).toBe(count)
    await submit('Done')
  }
  await admin.goto(`${site.base}admin/#bots/knowledge`)
  await admin.getByRole('listitem').filter({ hasText: 'Returns' }).getByText('4 answered').waitFor()
})

test('a large knowledge base is paged and searched', async () => {
  await click('Import')
  const rows = Array.from(
    { length: 117 },
    (_, at) => `Tent ${100 + at},How large is tent ${100 + at}?,It is ${at} m wide.`,
  )
  await chooseFile('tents.csv', ['Title,Question,Answer', ...rows].join('\n'))
  await click('Import 117 entries')
  await dialog().getByText('Imported 117 entries').waitFor()
  await submit('Done')
  for (const range of ['51–100 of 120', '101–120 of 120']) {
    await click('Next')
    await admin.getByText(range).waitFor()
  }
  await admin.getByRole('searchbox').fill('credit cards')
  await admin.getByText('1 entry', { exact: true }).waitFor()
  await expect.poll(() => admin.locator('.rows b').allInnerTexts()).toEqual(['Payment'])
})

test("an LLM's key is kept until it is removed, and a bot can select the LLM", async () => {
  const saved = async () => (await site.api<{ connectors: object[] }>('GET', 'connectors')).connectors
  await openAdminPage(admin, 'AI models')
  await click('Connect an LLM')
  await dialog().getByLabel('Name').fill('main')
  await dialog().getByLabel('Endpoint URL').fill('https://llm.example/v1')
  await dialog().getByLabel('Model', { exact: true }).fill('small')
  await dialog().getByLabel('API key').fill('a-test-key')
  await submit()
  await click('Edit main')
  await dialog().getByLabel('Daily token budget').fill('5000')
  await submit()
  await admin.getByText('0 of 5,000 tokens used today').waitFor()
  await expect.poll(() => saved()).toMatchObject([{ has_key: true }])
  await click('Edit main')
  await click('Remove saved key')
  await submit()
  await expect.poll(() => saved()).toMatchObject([{ has_key: false }])

  await openAdminPage(admin, 'Bots')
  await click('Edit Shop assistant')
  await dialog().getByText('LLM', { exact: true }).click()
  await dialog().getByLabel('LLM to use').selectOption('main')
  await submit()
  await openAdminPage(admin, 'AI models')
  await admin.getByText('Used by Shop assistant').waitFor()
  expect(errors).toEqual([])
})
