import type { Page } from 'playwright-core'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { barriers, Screens, tooWideEitherWay, WIDE_VARIANTS } from '../../e2e/screens.ts'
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
  expect(await screens.onEach(names, { ...WIDE, shown: { theme, locale } }, barriers)).toEqual({})
})

it('screens fit the narrowest phone without axe violations', async () => {
  const findViolations = async (page: Page) => [...(await barriers(page)), ...(await tooWideEitherWay(page))]
  expect(await screens.onEach(names, NARROW, findViolations)).toEqual({})
})
