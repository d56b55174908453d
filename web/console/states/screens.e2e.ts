import type { Page } from 'playwright-core'
import { afterAll, beforeAll, expect, it, vi } from 'vitest'
import {
  axeViolations,
  findInjections,
  findOverflow,
  findOverflowInBothDirections,
  Screens,
  WIDE_VARIANTS,
} from '../../e2e/screens.ts'
import { malicious } from './malicious.ts'
import { states } from './states.ts'

// Two of the tests open every screen, which takes minutes on a busy machine.
vi.setConfig({ testTimeout: 900_000 })

let screens: Screens
beforeAll(async () => {
  screens = await Screens.start('console/states.html')
})
afterAll(() => screens?.stop())

const WIDE = { viewport: { width: 1440, height: 900 } }
const NARROW = { viewport: { width: 320, height: 568 }, hasTouch: true, isMobile: true }
/** `long-list` is skipped, because it is slow and differs only in its content. */
const names = ['login', ...Object.keys(states).filter(name => name !== 'long-list')]

it.each(WIDE_VARIANTS)('no screen has an axe violation (%s, %s)', async (theme, locale) => {
  expect(await screens.checkStates(names, { ...WIDE, shown: { theme, locale } }, axeViolations)).toEqual({})
})

it('screens fit the narrowest phone, without axe violations', async () => {
  const check = async (page: Page) => [...(await axeViolations(page)), ...(await findOverflowInBothDirections(page))]
  expect(await screens.checkStates(names, NARROW, check)).toEqual({})
})

it.each(['en-GB', 'zh-CN'])('the label of the search button is not cut off (%s)', async locale => {
  const { page } = await screens.window({ viewport: { width: 1366, height: 768 } })
  await screens.show(page, { state: 'mine', locale })
  const label = page.locator('.sidebar .search-button > span')
  expect(await label.evaluate(span => span.scrollWidth - span.clientWidth)).toBe(0)
})

it.each([WIDE, NARROW])('malicious text is escaped and breaks no layout (%o)', async size => {
  const check = async (page: Page) => [...(await findInjections(page)), ...(await findOverflow(page))]
  expect(await screens.checkStates(Object.keys(malicious), size, check)).toEqual({})
})

it('the sidebar keeps rare and empty views under More, except the open one', async () => {
  const { page } = await screens.window({ viewport: { width: 1280, height: 720 } })
  await screens.show(page, { state: 'mine' })
  const sidebar = page.getByRole('navigation', { name: 'Views' })
  const entry = (name: string) => sidebar.getByRole('button', { name })
  for (const name of ['Snoozed', 'Resolved', 'Online visitors']) expect(await entry(name).count(), name).toBe(0)
  await page.keyboard.press('Control+k')
  await page.getByRole('option', { name: 'Resolved' }).click()
  await entry('Resolved').waitFor()
  await entry('More').press('Enter')
  await entry('Snoozed').click()
  await entry('More').click()
  await entry('Resolved').waitFor({ state: 'detached' })
  expect(await entry('Snoozed').getAttribute('aria-current')).toBe('true')
})
