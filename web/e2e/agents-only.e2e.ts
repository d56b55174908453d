// An admin reserves an entry for agents. The bot stops using it, and the console still suggests it.
import { readFileSync } from 'node:fs'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { removeDemoBot } from './demo-bot.ts'
import { saveDialog, startConversation, TestSite, writeInWidget } from './test-site.ts'

const QUESTION = 'What discount can agents give?'
const ANSWER = 'Up to 15% without approval.'
const site = new TestSite()

beforeAll(async () => {
  await site.start()
  await removeDemoBot(site.base, site.token)
  await site.api('PUT', 'knowledge/Discounts', { questions: [QUESTION, 'Can I get a discount?'], answer: ANSWER })
  await site.api('PUT', 'knowledge/Shipping', { questions: ['When will my parcel arrive?'], answer: 'In 3 days.' })
  await site.api('PUT', 'bots/shop', {})
})
afterAll(() => site.stop())

/** Asks as a new visitor, and returns the widget's text after the bot's reply. */
async function askBot(): Promise<string> {
  const panel = await startConversation(await site.open('/'))
  await writeInWidget(panel, 'Can I get a discount?')
  await panel.getByRole('log').locator('.markdown').first().waitFor()
  return panel.getByRole('main').innerText()
}

test('an agents-only entry is suggested in the console, but not by the bot', async () => {
  expect(await askBot()).toContain(ANSWER)

  const admin = await site.logIn('/desk/admin/#bots/knowledge')
  await admin.getByRole('button', { name: 'Edit Discounts' }).click()
  await admin.getByRole('dialog').getByLabel('Visibility').selectOption('Agents only')
  await saveDialog(admin)
  await admin.locator('.entry-row', { hasText: 'Discounts' }).getByText('Agents only').waitFor()

  const shown = await askBot()
  expect(shown).not.toContain(ANSWER)
  expect(shown).not.toContain(QUESTION)

  await site.api('DELETE', 'bots/shop')
  const desk = await site.logIn()
  // The bot's two conversations sort first, and would move Mia's row during the click.
  await desk.getByText('Can I get a discount?').nth(1).waitFor()
  const { chat } = await site.customer('Mia')
  chat.send('Can I get a discount?')
  await desk.getByText('Mia', { exact: true }).first().click()
  const suggestion = desk.getByRole('listbox', { name: 'Suggested replies' }).getByRole('option', { name: ANSWER })
  await suggestion.getByText('Agents only').click()
  expect(await desk.locator('.composer.private textarea').inputValue()).toBe(ANSWER)
})

test('an exported entry is still agents-only after an import', async () => {
  await site.api('PUT', 'knowledge/Margins', { answer: 'About 40%.', agents_only: true })
  const admin = await site.logIn('/desk/admin/#bots/knowledge')
  const downloading = admin.waitForEvent('download')
  await admin.getByRole('button', { name: 'Export' }).click()
  const buffer = readFileSync(await (await downloading).path())
  await site.api('DELETE', 'knowledge/Margins')
  // The file still gives this entry to bots.
  await site.api('POST', 'knowledge', { names: ['Shipping'], agents_only: true })

  await admin.getByRole('button', { name: 'Import' }).click()
  await admin.locator('input[type=file]').setInputFiles({ name: 'export.json', mimeType: 'application/json', buffer })
  await admin.getByRole('button', { name: 'Import 3 entries' }).click()
  await admin.getByRole('dialog').getByText('Imported').waitFor()
  for (const name of ['Margins', 'Shipping'])
    expect(await site.api('GET', `knowledge/${name}`)).toMatchObject({ agents_only: true })
})
