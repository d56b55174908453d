// An admin publishes entries in the admin pages, and a visitor reads them in the help center and in the widget.
import type { Locator, Route } from 'playwright-core'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { removeDemoBot } from './demo-bot.ts'
import { saveDialog, TestSite } from './test-site.ts'

const ANSWER = 'Returns are free for 30 days.'
const site = new TestSite()

beforeAll(async () => {
  await site.start()
  await removeDemoBot(site.base, site.token)
  await site.api('PUT', 'knowledge/Returns', { questions: ['Can I send this back?'], answer: ANSWER })
  await site.api('PUT', 'knowledge/Staff', { answer: 'Staff can send anything back.' })
})
afterAll(() => site.stop())

test('a published entry appears in the help center and in its widget', async () => {
  const admin = await site.logIn('/desk/admin/#bots/knowledge')
  await admin.getByRole('checkbox', { name: 'Select Returns', exact: true }).check()
  await admin.getByRole('button', { name: 'Set visibility' }).click()
  await admin.getByRole('dialog').getByRole('combobox').selectOption('Also in the help center')
  await saveDialog(admin)
  await admin.locator('.next-step').getByRole('link', { name: 'Chat widget' }).click()
  await admin.getByRole('switch', { name: 'Help center' }).click()
  await admin.getByRole('button', { name: 'Publish' }).click()
  await expect.poll(() => site.api('GET', 'sites/demo/widget')).toMatchObject({ appearance: { help_center: true } })

  const page = await site.open('/desk/help/demo')
  await page.getByRole('searchbox').fill('send back')
  await page.keyboard.press('Enter')
  await page.getByRole('heading', { name: 'Search results' }).waitFor()
  expect(await page.locator('.list bdi').allInnerTexts()).toEqual(['Returns'])
  await page.getByRole('link', { name: 'Returns' }).click()
  await page.getByRole('article').getByText(ANSWER).waitFor()
  // The page's policy allows its style sheet and its script.
  expect(await page.evaluate(() => getComputedStyle(document.body).margin)).toBe('0px')
  await page.locator('iframe').first().waitFor({ state: 'attached' })

  await page.getByRole('link', { name: 'Start a chat' }).click()
  const panel = page.frameLocator('iframe')
  await panel.getByRole('button', { name: 'Search for help' }).click()
  // The second click of a double click opens no article, so the row is still there for the next click.
  await panel.getByRole('button', { name: 'Returns' }).dispatchEvent('click', { detail: 2 })
  await panel.getByRole('button', { name: 'Returns' }).click()
  await panel.getByRole('article').getByText(ANSWER).waitFor()
  await panel.getByRole('button', { name: 'Start a chat' }).click()
  await panel.getByRole('textbox').first().waitFor()
})

test('an image that is uploaded in the editor appears in the preview, the page and the widget', async () => {
  const hasLoaded = (image: Locator) =>
    expect.poll(() => image.evaluate((element: HTMLImageElement) => element.naturalWidth)).toBeGreaterThan(0)
  const answer = '## Steps\n| Key | Effect |\n|---|---|\n| M | Opens |\n\n'
  await site.api('PUT', 'knowledge/Menu', { answer, public: true })
  await site.api('PUT', 'appearance', { help_center: true })
  const admin = await site.logIn('/desk/admin/#bots/knowledge')
  await admin.getByRole('button', { name: 'Edit Menu' }).click()
  const editor = admin.getByRole('dialog')
  await editor.getByRole('cell', { name: 'Opens' }).waitFor()
  await editor.getByRole('textbox', { name: 'Answer' }).press('Control+End')
  const buffer = await editor.getByRole('table').screenshot()
  const uploading = new Promise<Route>(resolve => void admin.route('**/article-images', resolve, { times: 1 }))
  await editor.locator('input[type=file]').setInputFiles({ name: 'keys.png', mimeType: 'image/png', buffer })
  await editor.getByText('Uploading').waitFor()
  await editor.getByRole('button', { name: 'Save' }).click()
  expect(await editor.locator('textarea:invalid').count()).toBe(1)
  await (await uploading).continue()
  await expect.poll(() => editor.getByRole('textbox', { name: 'Answer' }).inputValue()).toContain('![](image:')
  await admin.keyboard.type('keys')
  await hasLoaded(editor.getByRole('img', { name: 'keys' }))
  await saveDialog(admin)

  const page = await site.open('/desk/help/demo/articles/Menu')
  await page.getByRole('heading', { name: 'Steps' }).waitFor()
  await hasLoaded(page.getByRole('img', { name: 'keys' }))
  await page.locator('iframe').first().waitFor({ state: 'attached' })
  await page.getByRole('link', { name: 'Start a chat' }).click()
  const panel = page.frameLocator('iframe')
  await panel.getByRole('button', { name: 'Search for help' }).click()
  await panel.getByRole('button', { name: /^Menu/ }).click()
  await panel.getByRole('cell', { name: 'Opens' }).waitFor()
  await hasLoaded(panel.getByRole('img', { name: 'keys' }))
})
