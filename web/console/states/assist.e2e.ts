import type { Page } from 'playwright-core'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { Screens } from '../../e2e/screens.ts'
import type { FakeSite } from '../testing/fake-site.ts'

/** The states page exposes its site to scripts that run in the browser. */
declare const site: FakeSite

let screens: Screens
beforeAll(async () => {
  screens = await Screens.start('console/states.html')
})
afterAll(() => screens?.stop())

async function show(state: string): Promise<Page> {
  const { page } = await screens.window({ viewport: { width: 1440, height: 900 } })
  await screens.show(page, { state })
  return page
}
const field = (page: Page) => page.locator('.composer textarea')
const suggested = (page: Page) => page.getByRole('listbox', { name: 'Suggested replies' })
const bodiesOf = (page: Page, route: string) =>
  page.evaluate(end => site.requests.filter(({ path }) => path.endsWith(end)).map(({ body }) => body), route)

it('Tab inserts a suggested reply with its formatting, and undo restores the typed text', async () => {
  const page = await show('suggested')
  await field(page).fill('pole')
  await expect.poll(() => bodiesOf(page, '/suggestions')).toEqual([{}, { text: 'pole' }])
  await suggested(page).waitFor()
  await page.keyboard.press('Tab')
  await expect
    .poll(() => field(page).inputValue())
    .toBe('We send spare poles **free of charge**. [Order one](https://shop.example/parts).')
  await expect.poll(() => suggested(page).count()).toBe(0)
  await page.keyboard.press('Control+z')
  await expect.poll(() => field(page).inputValue()).toBe('pole')
})

it('Enter sends the typed text while replies are suggested', async () => {
  const page = await show('suggested')
  await field(page).fill('One moment')
  await suggested(page).waitFor()
  await page.keyboard.press('ArrowDown')
  await page.keyboard.press('Enter')
  await expect.poll(() => bodiesOf(page, '/send')).toContainEqual({ text: 'One moment' })
  await expect.poll(() => suggested(page).count()).toBe(0)
})

it('Escape hides the suggestions and leaves the composer, so that N starts a note', async () => {
  const page = await show('suggested')
  await field(page).press('Escape')
  await suggested(page).waitFor({ state: 'detached' })
  await page.keyboard.press('n')
  await page.getByRole('textbox', { name: 'Add a private note…' }).waitFor()
})

it('a note gets no suggestions and is not sent to the server for any', async () => {
  const page = await show('suggested')
  await page.getByRole('button', { name: 'Note', exact: true }).click()
  await field(page).fill('secret')
  expect(await suggested(page).count()).toBe(0)
  await page.waitForTimeout(400)
  await page.getByRole('button', { name: 'Reply', exact: true }).click()
  await suggested(page).waitFor()
  await expect.poll(() => bodiesOf(page, '/suggestions')).toEqual([{}, {}])
})

const respond = async (page: Page, ...events: object[]) => {
  await page.waitForFunction(() => site.assist.isOpen)
  await page.evaluate(all => site.assist.send(...all), events)
}
const expectCanceled = (page: Page) => page.waitForFunction(() => !site.assist.isOpen)
const transferNote = (page: Page) => page.getByRole('textbox', { name: 'Add a note for the next agent' })

it('assist is not offered unless the site has turned it on', async () => {
  const page = await show('suggested')
  expect(await page.getByRole('button', { name: 'Assist' }).count()).toBe(0)
  await page.keyboard.press('Control+k')
  await page.getByRole('option', { name: /^Resolve(?!d)/ }).waitFor()
  expect(await page.getByRole('option', { name: 'Draft a reply' }).count()).toBe(0)
})

it('a rewrite from the palette replaces the text only when it is complete, and can be undone', async () => {
  const page = await show('assist')
  await field(page).fill('pole goes out today')
  await page.keyboard.press('Control+k')
  await page.getByRole('combobox').fill('rewrite: more')
  await page.keyboard.press('Enter')
  await respond(page, { text: 'We will ship ' })
  await page.locator('.assist-text', { hasText: 'We will ship' }).waitFor()
  await expect.poll(() => field(page).inputValue()).toBe('pole goes out today')
  await respond(page, { text: 'the pole today.' }, { done: true })
  await expect.poll(() => field(page).inputValue()).toBe('We will ship the pole today.')
  await expect
    .poll(() => bodiesOf(page, '/assist'))
    .toEqual([{ task: 'rewrite', style: 'formal', text: 'pole goes out today' }])
  await page.getByRole('button', { name: 'Undo' }).click()
  await expect.poll(() => field(page).inputValue()).toBe('pole goes out today')
})

it.each<[string, (page: Page) => Promise<void>]>([
  ['Cancel', page => page.getByRole('button', { name: 'Cancel' }).click()],
  ['Escape', page => field(page).press('Escape')],
  ['typing', page => field(page).fill('my own words')],
  ['switching to the note', page => page.getByRole('button', { name: 'Note', exact: true }).click()],
  ['opening another conversation', page => page.getByRole('option', { name: /阿柚/ }).click()],
])('%s cancels a draft, and its text reaches no field', async (_, interrupt) => {
  const page = await show('assist-streaming')
  await interrupt(page)
  await expectCanceled(page)
  expect(await field(page).inputValue()).not.toContain('Thanks')
  await expect.poll(() => page.locator('.assist-preview').count()).toBe(0)
})

it('a rewritten note does not reach the reply', async () => {
  const page = await show('assist')
  await page.getByRole('button', { name: 'Note', exact: true }).click()
  await field(page).fill('secret')
  await page.getByRole('button', { name: 'Assist' }).click()
  await page.getByRole('menuitem', { name: 'Rewrite: shorter' }).click()
  await respond(page, { text: 'Secret.' }, { done: true })
  await expect.poll(() => field(page).inputValue()).toBe('Secret.')
  await page.getByRole('button', { name: 'Reply', exact: true }).click()
  await expect.poll(() => field(page).inputValue()).toBe('')
  await expect.poll(() => page.getByRole('button', { name: 'Undo' }).count()).toBe(0)
})

it('a transfer does not wait for the summary, and sends no part of it', async () => {
  const page = await show('summary-streaming')
  await page.getByRole('option', { name: 'Advice' }).click()
  await expect.poll(() => bodiesOf(page, '/transfer')).toEqual([{ team: 't2' }])
  await expectCanceled(page)
})

it("a summary never replaces the agent's own note", async () => {
  const page = await show('summary-streaming')
  await transferNote(page).fill('Call first')
  await expectCanceled(page)
  await expect.poll(() => transferNote(page).inputValue()).toBe('Call first')
})

it('a complete summary is sent as the note of the transfer', async () => {
  const page = await show('summary-done')
  const note = await transferNote(page).inputValue()
  expect(note).toContain('arrived cracked')
  await expect.poll(() => field(page).inputValue()).toBe('')
  await page.getByRole('option', { name: 'Advice' }).click()
  await expect.poll(() => bodiesOf(page, '/transfer')).toEqual([{ team: 't2', note }])
})
