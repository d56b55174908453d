import type { Page } from 'playwright-core'
import { afterAll, beforeAll, expect, it } from 'vitest'
import {
  axeViolations,
  findInjections,
  findOverflow,
  findOverflowInBothDirections,
  Screens,
} from '../../e2e/screens.ts'
import { malicious } from './malicious.ts'
import { states } from './states.ts'

let screens: Screens
beforeAll(async () => {
  screens = await Screens.start()
})
afterAll(() => screens?.stop())

/** The font tokens at twice their size and line height. */
const doubled = Object.entries({ 11: 16, 12: 18, 13: 20, 14: 21, 15: 22, 17: 24, 22: 30, 28: 36 })
  .map(([size, line]) => `--t-${size}: 500 ${Number(size) * 2}px/${line * 2}px var(--font) !important;`)
  .join(' ')

const names = Object.keys(states)
const NARROW = { viewport: { width: 320, height: 568 } }

it.each([
  ['light', 'en-GB'],
  ['dark', 'zh-CN'],
] as const)('no screen has an axe violation or overflows at 200% text size (%s, %s)', async (theme, locale) => {
  const check = async (page: Page) => {
    const found = await axeViolations(page)
    await page.addStyleTag({ content: `:root { ${doubled} }` })
    return [...found, ...(await findOverflow(page))]
  }
  expect(await screens.checkStates(names, { shown: { theme, locale } }, check)).toEqual({})
})

it('no screen is wider than the narrowest phone', async () => {
  const options = { ...NARROW, hasTouch: true, isMobile: true, shown: { phone: '1' } } as const
  expect(await screens.checkStates(names, options, findOverflowInBothDirections)).toEqual({})
})

it('malicious text is escaped and breaks no layout', async () => {
  const check = async (page: Page) => [...(await findInjections(page)), ...(await findOverflow(page))]
  expect(await screens.checkStates(Object.keys(malicious), NARROW, check)).toEqual({})
})
