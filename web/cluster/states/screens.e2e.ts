import type { Page } from 'playwright-core'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { axeViolations, findOverflowInBothDirections, Screens, WIDE_VARIANTS } from '../../e2e/screens.ts'
import { states } from './states.ts'

let screens: Screens
beforeAll(async () => {
  screens = await Screens.start('cluster/states.html')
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
