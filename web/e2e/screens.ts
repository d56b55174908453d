// Opens the preview pages (`states.html`) in a real browser, and checks them for accessibility, overflow and injection.
import { readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import type { Browser, BrowserContextOptions, Page } from 'playwright-core'
import { inject, onTestFinished } from 'vitest'
import { launch } from './browser.ts'

export const axe = readFileSync(createRequire(import.meta.url).resolve('axe-core/axe.min.js'), 'utf8')

const READY_TIMEOUT_MS = 10_000
const TRIES_MAX = 3
/** Console errors that are caused by the test host. */
const HOST_ERRORS = /favicon|ERR_NETWORK_CHANGED/

/** The query parameters of a preview page. See page.tsx. */
export interface PreviewParams {
  state?: string
  live?: '1'
  theme?: 'light' | 'dark'
  locale?: string
  phone?: '1'
}

/**
 * The themes and languages that axe checks in a wide window. Each is slow, and the narrow window already covers
 * English in the light theme, so only `make test-long` repeats that one in the wide window.
 */
export const WIDE_VARIANTS: readonly (readonly ['light' | 'dark', string])[] = [
  ['dark', 'zh-CN'],
  ...(process.env.EVERDESK_LONG ? [['light', 'en-GB'] as const] : []),
]

export class Screens {
  private readonly browser: Browser
  private readonly address: string

  private constructor(browser: Browser, path: string) {
    this.browser = browser
    this.address = `${inject('previewUrl')}${path}`
  }

  /** `path`: one of the pages in preview-server.ts. */
  static async start(path = 'widget/states.html'): Promise<Screens> {
    return new Screens(await launch(), path)
  }

  async stop() {
    await this.browser.close()
  }

  /** Opens a window of the panel's size, and collects its page errors, console errors and dialogs. */
  async window(options: BrowserContextOptions = {}): Promise<{ page: Page; faults: string[] }> {
    const context = await this.browser.newContext({
      viewport: { width: 376, height: 648 },
      reducedMotion: 'reduce',
      ...options,
    })
    // Close the page, because it keeps its timers running. A failed test's page stays open for its trace.
    onTestFinished(({ task }) => (task.result?.state === 'fail' ? undefined : context.close()))
    const page = await context.newPage()
    const faults: string[] = []
    page.on('pageerror', error => faults.push(String(error)))
    page.on('dialog', dialog => {
      // Allow navigating away from a screen with unsaved changes.
      if (dialog.type() === 'beforeunload') return void dialog.accept()
      faults.push(`dialog: ${dialog.message()}`)
      void dialog.dismiss()
    })
    page.on('console', message => {
      if (message.type() === 'error' && !HOST_ERRORS.test(message.text())) faults.push(message.text())
    })
    return { page, faults }
  }

  /** Runs `check` on each state. Returns its findings and the browser's errors by state, omitting states with none. */
  async checkStates(
    states: readonly string[],
    { shown, ...options }: BrowserContextOptions & { shown?: PreviewParams },
    check: (page: Page) => Promise<string[]>,
  ): Promise<Record<string, string[]>> {
    const found: Record<string, string[]> = {}
    const { page, faults } = await this.window(options)
    for (const state of states) {
      await this.show(page, { state, ...shown })
      const all = [...(await check(page)), ...faults.splice(0)]
      if (all.length > 0) found[state] = all
    }
    return found
  }

  async show(page: Page, shown: PreviewParams): Promise<void> {
    // Retry, because Chromium aborts page loads when the host's network changes.
    for (let tries = 0; tries < TRIES_MAX; tries++) {
      await page.goto(`${this.address}?${new URLSearchParams({ ...shown })}`)
      // `waitForFunction` would compile Playwright's locator script in every screen.
      if (await page.evaluate(becomesReady, READY_TIMEOUT_MS)) return
    }
    throw new Error(`${page.url()} is not ready`)
  }
}

/** Screens load lazily. Until then, the previous screen or a placeholder is visible. */
async function becomesReady(within_ms: number): Promise<boolean> {
  const isReady = () => {
    if (/^\/(console|admin|cluster)\//.test(location.pathname)) return 'ready' in document.body.dataset
    const seen = [...document.querySelectorAll('main')].some(screen => screen.offsetParent !== null)
    return seen && document.querySelector('.skeleton-lines') === null
  }
  const deadline = performance.now() + within_ms
  while (!isReady()) {
    if (performance.now() > deadline) return false
    await new Promise(resolve => setTimeout(resolve, 20))
  }
  // Effects, such as moving the focus, run after the next frame.
  await new Promise(resolve => requestAnimationFrame(() => setTimeout(resolve)))
  return true
}

/** Returns axe's accessibility violations, one line each. */
export async function axeViolations(page: Page): Promise<string[]> {
  const found = await runAxe(page)
  if (found.length === 0) return found
  // Check again, in case the screen was still rendering.
  await page.waitForTimeout(1000)
  return runAxe(page)
}

async function runAxe(page: Page): Promise<string[]> {
  if (page.url().startsWith(inject('previewUrl'))) await loadAxe(page)
  return page.evaluate(async () => {
    const { axe } = window as unknown as { axe: typeof import('axe-core') }
    const { violations } = await axe.run({ resultTypes: ['violations'] })
    return violations.flatMap(({ id, nodes }) =>
      nodes.map(node => `${id}: ${node.target.join(' ')} ${node.failureSummary ?? ''}`),
    )
  })
}

async function loadAxe(page: Page): Promise<void> {
  for (const frame of page.frames()) {
    await frame.waitForLoadState()
    if (await frame.evaluate(() => 'axe' in window)) continue
    // A frame's policy may forbid every script element.
    await (frame.parentFrame() ? frame.evaluate(axe) : frame.addScriptTag({ url: '/axe.js' }))
  }
}

/** Returns the elements that scroll horizontally or extend past the sides of the window. */
export async function findOverflow(page: Page): Promise<string[]> {
  return page.evaluate(() => {
    const style = (element: Element) => getComputedStyle(element)
    const isClipped = (element: Element | null): boolean =>
      element !== null &&
      (style(element).textOverflow === 'ellipsis' ||
        style(element).overflowX === 'clip' ||
        isClipped(element.parentElement))
    const all = [...document.querySelectorAll<HTMLElement>('body, body *')]
    const scrolls = all.filter(
      element => /auto|scroll/.test(style(element).overflowX) && element.scrollWidth > element.clientWidth + 1,
    )
    const outside = all.filter(element => {
      const hasContent =
        /^(BUTTON|INPUT|TEXTAREA|A)$/.test(element.tagName) || [...element.childNodes].some(node => node.nodeType === 3)
      const { left, right, width } = element.getBoundingClientRect()
      return hasContent && width > 1 && (left < -1 || right > innerWidth + 1) && !isClipped(element)
    })
    return [...scrolls, ...outside].map(element => `${element.tagName}.${element.className}`)
  })
}

/** Returns the elements that overflow in either text direction. */
export async function findOverflowInBothDirections(page: Page): Promise<string[]> {
  const found = await findOverflow(page)
  await page.evaluate(() => document.documentElement.setAttribute('dir', 'rtl'))
  return [...found, ...(await findOverflow(page)).map(each => `rtl: ${each}`)]
}

/** Returns signs of injection: executed scripts, unsafe links, and markup from user text. */
export function findInjections(page: Page): Promise<string[]> {
  return page.evaluate(() => {
    // Skip the navigation and buttons that link to another view, because they never come from user text.
    const links = [...document.querySelectorAll<HTMLAnchorElement>('a[href]:not(.btn[href^="#"], .nav-item)')]
    const wrong = links.filter(link => !/^https?:$/.test(link.protocol) || !link.relList.contains('noopener'))
    const markup = [...document.querySelectorAll('[onerror], [onload], [onfocus], body script')]
    return [...wrong, ...markup].map(element => element.outerHTML).concat('harmed' in window ? ['a script ran'] : [])
  })
}
