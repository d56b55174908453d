import type { Page } from 'playwright-core'
import { afterAll, beforeAll, expect, it, vi } from 'vitest'
import { openAdminPage } from '../../e2e/browser.ts'
import { axeViolations, findOverflowInBothDirections, Screens, WIDE_VARIANTS } from '../../e2e/screens.ts'
import { adminBotsEn } from '../../ui/words/admin-bots-en.ts'
import { adminEn } from '../../ui/words/admin-en.ts'
import { adminSystemsEn } from '../../ui/words/admin-systems-en.ts'
import type { Word } from '../../ui/words.ts'
import { sections } from '../sections.ts'
import { settingsBySection } from '../settings-index.ts'
import { states } from './states.ts'

// Two of the tests open every screen, which takes minutes on a busy machine.
vi.setConfig({ testTimeout: 900_000 })

let screens: Screens
beforeAll(async () => {
  screens = await Screens.start('admin/states.html')
})
afterAll(() => screens?.stop())

const WIDE = { viewport: { width: 1280, height: 860 } }
const NARROW = { viewport: { width: 320, height: 568 }, hasTouch: true, isMobile: true }
const names = Object.keys(states)

it.each(WIDE_VARIANTS)('no screen has axe violations (%s, %s)', async (theme, locale) => {
  expect(await screens.checkStates(names, { ...WIDE, shown: { theme, locale } }, axeViolations)).toEqual({})
})

it('screens fit the narrowest phone without axe violations', async () => {
  const findViolations = async (page: Page) => [
    ...(await axeViolations(page)),
    ...(await findOverflowInBothDirections(page)),
  ]
  expect(await screens.checkStates(names, NARROW, findViolations)).toEqual({})
})

it.each(['en-GB', 'zh-CN'])('no label is cut off at 1200 px (%s)', async locale => {
  const findTruncatedLabels = (page: Page) =>
    page.evaluate(() =>
      [...document.querySelectorAll('.sidebar span, label, th, .btn, .segmented')]
        .filter(element => element.scrollWidth > element.clientWidth + 1 && !element.closest('.sr-only'))
        .map(element => element.textContent ?? ''),
    )
  const options = { viewport: { width: 1200, height: 720 }, shown: { locale } }
  expect(await screens.checkStates(['appearance', 'people', 'rule', 'reports'], options, findTruncatedLabels)).toEqual(
    {},
  )
})

it('the navigation keeps its width when its longest entry is selected', async () => {
  const { page } = await screens.window({ viewport: { width: 1200, height: 720 } })
  await screens.show(page, { state: 'people', locale: 'en-GB' })
  const navigation = page.getByRole('navigation', { name: 'Admin settings' })
  const before = await navigation.boundingBox()
  await openAdminPage(page, 'Replies and macros')
  await navigation.locator('[href="#canned"][aria-current]').waitFor()
  expect(await navigation.boundingBox()).toEqual(before)
})

it('the navigation shows every group without scrolling, and expands the current one', async () => {
  const { page } = await screens.window({ viewport: { width: 1366, height: 650 } })
  await screens.show(page, { state: 'audit', locale: 'en-GB' })
  const navigation = page.getByRole('navigation', { name: 'Admin settings' })
  expect(await navigation.locator('[aria-current]').isVisible()).toBe(true)
  expect(await navigation.evaluate(element => element.scrollHeight - element.clientHeight)).toBe(0)
})

it('a tall window lists all 21 pages', async () => {
  const { page } = await screens.window({ viewport: { width: 1366, height: 920 } })
  await screens.show(page, { state: 'audit', locale: 'en-GB' })
  expect(await page.locator('.sidebar [href^="#"]:visible').count()).toBe(21)
})

it('a tab keeps the focus, and a rare tab is listed only while open or in use', async () => {
  const { page } = await screens.window(WIDE)
  const tabs = page.getByRole('navigation', { name: 'Tabs' }).getByRole('link')
  await screens.show(page, { state: 'encryption', locale: 'en-GB' })
  expect(await tabs.allInnerTexts()).toEqual(['Retention', 'Import', 'Encryption'])
  await tabs.nth(1).press('Enter')
  await page.getByRole('heading', { name: 'Import from Chatwoot' }).waitFor()
  expect(await tabs.allInnerTexts()).toEqual(['Retention', 'Import'])
  expect(await page.locator(':focus').innerText()).toBe('Import')
  expect(await page.locator('h1').allInnerTexts()).toEqual(['Data'])
  await openAdminPage(page, 'Reports', 'Experiments')
})

it("a phone's open menu has no axe violations", async () => {
  const { page } = await screens.window(NARROW)
  await screens.show(page, { state: 'people', locale: 'en-GB' })
  await page.getByRole('button', { name: adminEn['admin.menu'], exact: true }).click()
  await page.getByRole('main').getByRole('navigation').waitFor()
  expect(await axeViolations(page)).toEqual([])
})

it('every page has a screen', () => {
  const shown = Object.values(states).map(({ section }) => section)
  expect(sections.map(({ id }) => id).filter(id => !shown.includes(id))).toEqual([])
})

it.each([
  ['people', '.people-table tbody tr:first-child td'],
  ['audit', '.audit li:first-child summary > span'],
])('a phone stacks the first two parts of a row (%s)', async (state, parts) => {
  const { page } = await screens.window(NARROW)
  await screens.show(page, { state, locale: 'zh-CN' })
  const boxOf = (index: number) =>
    page
      .locator(parts)
      .nth(index)
      .evaluate(part => part.getBoundingClientRect().toJSON())
  expect((await boxOf(1)).top).toBeGreaterThan((await boxOf(0)).bottom - 1)
})

it('shows how far an import got, and its rejected lines', async () => {
  const { page } = await screens.window(WIDE)
  await screens.show(page, { state: 'import-history' })
  await page.getByText('No progress since 300 of 900 messages.').waitFor()
  await page.getByText('Line 12: at_ms: is in the future').waitFor()
})

it('search finds and opens every setting by its name', async () => {
  const { page, faults } = await screens.window(WIDE)
  // Only a site with a mailbox that can send has a default mailbox to choose.
  await screens.show(page, { state: 'mail-mailboxes' })
  const missing: string[] = []
  for (const setting of Object.entries(settingsBySection).flatMap(([section, all]) =>
    all.map(each => ({ section, each })),
  )) {
    const [label, shown] = typeof setting.each === 'string' ? [setting.each, setting.each] : setting.each
    const words = { ...adminEn, ...adminSystemsEn, ...adminBotsEn } as Readonly<Record<string, Word>>
    await page.keyboard.press('Control+k')
    await page.getByRole('combobox', { name: adminEn['admin.search'] }).fill(String(words[label]))
    await page.locator(`#option-${setting.section}_${label}`.replace(/[./]/g, '_')).click()
    const isShown = (text: string) =>
      [...document.querySelectorAll('main *')].some(({ childNodes }) =>
        [...childNodes].some(node => node.nodeType === Node.TEXT_NODE && node.textContent?.trim() === text),
      )
    const target = String(words[shown])
    await page
      .waitForFunction(isShown, target, { timeout: 15_000 })
      .catch(() => missing.push(`${setting.section}: ${target}`))
  }
  expect([...missing, ...faults]).toEqual([])
})

it('shows the storage use, and warns when the quota is used up', async () => {
  const { page } = await screens.window(WIDE)
  await screens.show(page, { state: 'retention' })
  await expect.poll(() => page.getByText('uses 102 MiB of its 100 MiB').textContent()).toContain('Storage is full')
})

it('the routing page names the agents whom unmatched conversations do not reach', async () => {
  const { page } = await screens.window(WIDE)
  await screens.show(page, { state: 'routing' })
  await page.getByText('Not in a team that receives the other conversations: 小满.').waitFor()
})

it('a new value of a condition gets the focus', async () => {
  const { page } = await screens.window(WIDE)
  await screens.show(page, { state: 'rule' })
  await page.getByRole('button', { name: 'Or another value' }).first().click()
  expect(await page.locator('.condition-values > div:last-of-type :is(input, select):focus').count()).toBe(1)
})

it('the condition editor builds a group, and offers only what fits each field', async () => {
  const { page } = await screens.window(WIDE)
  await screens.show(page, { state: 'trigger' })
  const last = (label: string) => page.getByLabel(label, { exact: true }).last()
  const optionsOf = (label: string) => last(label).locator('option').allTextContents()
  const groups = page.getByRole('group', { name: 'And any of these:' })
  await page.getByRole('button', { name: 'Add “any” group' }).click()
  await expect.poll(() => groups.last().locator('.condition-fact select:focus').count()).toBe(1)
  expect(await optionsOf('Field')).not.toContain('Time on page (seconds)')
  await last('Value').fill('/cart')
  await last('Field').selectOption('Email')
  expect(await last('Value').inputValue()).toBe('/cart')
  await last('Field').selectOption('Number of visits')
  expect(await optionsOf('Operator')).toEqual(['is at least', 'is at most', 'is', 'is not', 'is set', 'is not set'])
  expect([await last('Value').getAttribute('type'), await last('Value').inputValue()]).toEqual(['number', ''])
  await last('Field').selectOption('Time')
  expect(await optionsOf('Value')).toEqual(['During business hours', 'Outside business hours'])
  // A group goes with its last condition.
  await page.getByRole('button', { name: 'Remove Time', exact: true }).click()
  await expect.poll(() => groups.count()).toBe(1)
  expect(await page.locator('.condition-buttons button:focus').count()).toBe(1)
})
