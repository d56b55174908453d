// Opens the page of states in a real browser, for the tests beside it.
import { readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import type { Browser, BrowserContextOptions, Page } from 'playwright-core'
import { inject, onTestFinished } from 'vitest'
import { launch } from './browser.ts'

export const axe = readFileSync(createRequire(import.meta.url).resolve('axe-core/axe.min.js'), 'utf8')

const READY_WITHIN_MS = 10_000
const TRIES_MAX = 3
/** A page mostly waits, so a few are looked at side by side. */
const WINDOWS = 2
/** What a page complains about that is the machine's. */
const NOT_OURS = /favicon|ERR_NETWORK_CHANGED/

/** What stands in the address: see page.tsx. */
export interface Shown {
  state?: string
  live?: '1'
  theme?: 'light' | 'dark'
  locale?: string
  phone?: '1'
}

/**
 * The themes and languages that axe checks in a wide window. Each takes minutes, and the narrow window already covers light
 * English, so only `make test-long` checks that twice.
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

  /** A window of the panel's size. Everything that the browser complains about goes into `faults`. */
  async window(options: BrowserContextOptions = {}): Promise<{ page: Page; faults: string[] }> {
    const context = await this.browser.newContext({
      viewport: { width: 376, height: 648 },
      reducedMotion: 'reduce',
      ...options,
    })
    // An open page keeps its timers running. That of a failed test stays open for its trace.
    onTestFinished(({ task }) => (task.result?.state === 'fail' ? undefined : context.close()))
    const page = await context.newPage()
    const faults: string[] = []
    page.on('pageerror', error => faults.push(String(error)))
    page.on('dialog', dialog => {
      // The next screen takes the place of one with something unsaved.
      if (dialog.type() === 'beforeunload') return void dialog.accept()
      faults.push(`dialog: ${dialog.message()}`)
      void dialog.dismiss()
    })
    page.on('console', message => {
      if (message.type() === 'error' && !NOT_OURS.test(message.text())) faults.push(message.text())
    })
    return { page, faults }
  }

  /** What `look` finds on each state, and what the browser complains about there, without those where there is nothing. */
  async onEach(
    states: readonly string[],
    { shown, ...options }: BrowserContextOptions & { shown?: Shown },
    look: (page: Page) => Promise<string[]>,
  ): Promise<Record<string, string[]>> {
    const found: Record<string, string[]> = {}
    const left = [...states]
    const walk = async () => {
      const { page, faults } = await this.window(options)
      for (let state = left.shift(); state !== undefined; state = left.shift()) {
        await this.show(page, { state, ...shown })
        const all = [...(await look(page)), ...faults.splice(0)]
        if (all.length > 0) found[state] = all
      }
      await page.context().close()
    }
    await Promise.all(Array.from({ length: WINDOWS }, walk))
    return found
  }

  async show(page: Page, shown: Shown): Promise<void> {
    // Chromium gives up on what a page loads when the machine's network changes meanwhile: then it is loaded again.
    for (let tries = 1; ; tries++) {
      await page.goto(`${this.address}?${new URLSearchParams({ ...shown })}`)
      const isThere = page.waitForFunction(isReady, undefined, { timeout: READY_WITHIN_MS })
      if (tries === TRIES_MAX) return void (await isThere)
      if (
        await isThere.then(
          () => true,
          () => false,
        )
      )
        return
    }
  }
}

/** Screens come with code of their own: until it is there another one is seen, or grey lines. */
function isReady(): boolean {
  if (/^\/(console|admin|cluster)\//.test(location.pathname)) return 'ready' in document.body.dataset
  const seen = [...document.querySelectorAll('main')].some(screen => screen.offsetParent !== null)
  return seen && document.querySelector('.lines') === null
}

/** What axe finds, in a line each. */
export async function barriers(page: Page): Promise<string[]> {
  const found = await barriersNow(page)
  if (found.length === 0) return found
  // A screen that was still being drawn is looked at again.
  await page.waitForTimeout(1000)
  return barriersNow(page)
}

async function barriersNow(page: Page): Promise<string[]> {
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

/** What makes the window scroll sideways, or cannot be seen whole because it reaches over its side. */
export async function tooWide(page: Page): Promise<string[]> {
  return page.evaluate(() => {
    const style = (element: Element) => getComputedStyle(element)
    const isCut = (element: Element | null): boolean =>
      element !== null &&
      (style(element).textOverflow === 'ellipsis' ||
        style(element).overflowX === 'clip' ||
        isCut(element.parentElement))
    const all = [...document.querySelectorAll<HTMLElement>('body, body *')]
    const scrolls = all.filter(
      element => /auto|scroll/.test(style(element).overflowX) && element.scrollWidth > element.clientWidth + 1,
    )
    const outside = all.filter(element => {
      const isSeen =
        /^(BUTTON|INPUT|TEXTAREA|A)$/.test(element.tagName) || [...element.childNodes].some(node => node.nodeType === 3)
      const { left, right, width } = element.getBoundingClientRect()
      return isSeen && width > 1 && (left < -1 || right > innerWidth + 1) && !isCut(element)
    })
    return [...scrolls, ...outside].map(element => `${element.tagName}.${element.className}`)
  })
}

/** What is too wide from left to right and, in the same window, from right to left. No language of ours is written like that yet. */
export async function tooWideEitherWay(page: Page): Promise<string[]> {
  const found = await tooWide(page)
  await page.evaluate(() => document.documentElement.setAttribute('dir', 'rtl'))
  return [...found, ...(await tooWide(page)).map(each => `rtl: ${each}`)]
}

/** Scripts that ran, links that lead astray, and markup that somebody wrote. */
export function harmIn(page: Page): Promise<string[]> {
  return page.evaluate(() => {
    // Buttons that open another view of the page are not made from anyone's text.
    const links = [...document.querySelectorAll<HTMLAnchorElement>('a[href]:not(.btn[href^="#"])')]
    const wrong = links.filter(link => !/^https?:$/.test(link.protocol) || !link.relList.contains('noopener'))
    const markup = [...document.querySelectorAll('[onerror], [onload], [onfocus], body script')]
    return [...wrong, ...markup].map(element => element.outerHTML).concat('harmed' in window ? ['a script ran'] : [])
  })
}
