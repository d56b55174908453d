// Suggestions while a visitor types. The node serves the widget, so its Content Security Policy applies to the module.
import axe from 'axe-core'
import type { Page } from 'playwright-core'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { removeDemoBot } from './demo-bot.ts'
import { axeViolations } from './screens.ts'
import { startConversation, TestSite, writeInWidget } from './test-site.ts'

const QUESTION = 'How do I return an item?'
const ANSWER = 'Returns are free for 30 days.'
const DRAFT = 'return an item'

const site = new TestSite()

beforeAll(async () => {
  await site.start()
  await removeDemoBot(site.base, site.token)
  await site.api('PUT', 'knowledge/Returns', { questions: [QUESTION, 'Can I send this back?'], answer: ANSWER })
  await site.api('PUT', 'knowledge/Shipping', { questions: ['When will my parcel arrive?'], answer: 'In 3 days.' })
  await site.api('PUT', 'bots/shop', {})
})
afterAll(() => site.stop())

async function expectPlainChat(page: Page) {
  const panel = await startConversation(page)
  await writeInWidget(panel, QUESTION)
  await panel.getByRole('log').getByText(ANSWER).waitFor()
  await panel.getByRole('textbox').fill(DRAFT)
  expect(await panel.getByRole('listbox').count()).toBe(0)
}

test('nothing is loaded for suggestions by default', async () => {
  const page = await site.open('/')
  const urls: string[] = []
  page.on('request', request => urls.push(request.url()))
  await expectPlainChat(page)
  expect(urls.filter(url => /matcher|suggestions/.test(url))).toEqual([])
})

test('after an admin turns them on, a chosen suggestion is sent as a message', async () => {
  const admin = await site.logIn('/desk/admin/#appearance')
  await admin.getByRole('switch', { name: 'Suggest questions' }).click()
  await admin.getByRole('button', { name: 'Publish' }).click()
  await expect.poll(() => site.api('GET', 'sites/demo/widget')).toMatchObject({ appearance: { suggestions: true } })

  const panel = await startConversation(await site.open('/'))
  await panel.getByRole('textbox').fill(DRAFT)
  await panel.getByRole('option', { name: QUESTION }).click()
  await panel.getByRole('log').getByText(QUESTION).waitFor()
  await panel.getByRole('log').getByText(ANSWER).waitFor()
  await expect.poll(() => panel.getByRole('textbox').inputValue()).toBe('')
})

test('Enter sends a suggestion only after an arrow key selects it', async () => {
  const page = await site.open('/desk/widget/?site=demo')
  await page.getByRole('button', { name: 'Send us a message' }).click()
  const typeAndPress = async (key: string) => {
    await page.getByRole('textbox').fill(DRAFT)
    await page.getByRole('option', { name: QUESTION }).waitFor()
    await page.keyboard.press(key)
  }
  await typeAndPress('ArrowDown')
  await page.evaluate(axe.source)
  expect(await axeViolations(page)).toEqual([])
  await page.keyboard.press('Enter')
  await page.getByRole('log').getByText(QUESTION).waitFor()
  await page.getByRole('log').getByText(ANSWER).waitFor()
  await typeAndPress('Escape')
  await page.getByRole('listbox').waitFor({ state: 'detached' })
  await page.getByRole('textbox').clear()
  await typeAndPress('Enter')
  await page.getByRole('log').getByText(DRAFT, { exact: true }).waitFor()
})

test('the chat works if the WASM module fails to load', async () => {
  const page = await site.open('/')
  const errors: Error[] = []
  page.on('pageerror', error => errors.push(error))
  await page.route('**/*.wasm', route => route.abort())
  await Promise.all([page.waitForRequest('**/*.wasm'), expectPlainChat(page)])
  expect(errors).toEqual([])
})
