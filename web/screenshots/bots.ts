// The steps of docs/guides/bots.md.
import type { Page } from 'playwright-core'
import { removeDemoBot } from '../e2e/demo-bot.ts'
import { faqs } from './faq.ts'
import type { Studio } from './studio.ts'

export async function setUpBot(studio: Studio): Promise<void> {
  await removeDemoBot(studio.url(''), await studio.cluster.agent(studio.shop.owner.username, 'owner'))
  const admin = await studio.open(studio.url('admin/#bots'))
  await studio.signIn(admin, studio.shop.owner.username)
  await studio.click(admin, 'bot_setup.add_entries', 'link')
  await importEntries(studio, admin)
  await createBot(studio, admin)

  // The dialogs are taller than the usual window.
  await admin.setViewportSize({ width: 1200, height: 1100 })
  await studio.click(admin, 'accuracy.check')
  await studio.see(admin, 'accuracy.top1')
  await studio.save('bot-accuracy', admin.getByRole('dialog'))
  await studio.click(admin, 'action.done')
  await admin.locator('.test-result dl').getByRole('link').first().click()
  await studio.save('bot-entry', admin.getByRole('dialog'))
}

async function importEntries(studio: Studio, admin: Page): Promise<void> {
  const dialog = admin.getByRole('dialog')
  const { entries } = faqs[studio.language]
  const buffer = Buffer.from(JSON.stringify({ entries }))
  await studio.click(admin, 'csv.import')
  await dialog.locator('input[type=file]').setInputFiles({ name: 'faq.json', mimeType: 'application/json', buffer })
  await dialog.getByRole('button', { name: studio.t('knowledge.import_submit', { n: entries.length }) }).click()
  await studio.click(dialog, 'action.done')
}

async function createBot(studio: Studio, admin: Page): Promise<void> {
  await studio.click(admin, 'bot_setup.bot', 'link')
  await studio.click(admin, 'bots.new')
  await studio.click(admin.getByRole('dialog'), 'action.save')
  await admin.getByText(studio.t('model.ready'), { exact: true }).waitFor()
  await studio.field(admin, 'bot_test.question').fill(faqs[studio.language].question)
  await studio.click(admin, 'routing_test.submit')
  await admin.locator('.test-result strong').waitFor()
  await studio.save('bot-test', admin)
}
