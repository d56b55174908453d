// Launches the system's headless shell of Chromium, whose windows cost less because they have no browser UI.
import { mkdtempSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type Browser, type BrowserContext, chromium, type Page } from 'playwright-core'

const DISABLED_FEATURES = [
  // A navigation reuses its frame, instead of creating a new one with a new compositor.
  'RenderDocument',
  // Playwright's defaults are repeated here, because a second `--disable-features` flag replaces them.
  'AimEnabled,AvoidCorsURLLoaderRestartOnRedirect,AvoidUnnecessaryBeforeUnloadCheckSync,DestroyProfileOnBrowserClose',
  'HttpsFirstBalancedModeAutoEnable,HttpsUpgrades,LensOverlay,MediaRouter,NetworkTimeServiceQuerying,OptimizationHints',
  'PaintHolding,PreconnectToSearch,SuppressFullscreenFromUnfocusedView,ThirdPartyStoragePartitioning',
]

/** A test's page closes before optimized code repays its compilation. Measurements keep V8's defaults. */
const V8_FLAGS = '--js-flags=--no-turbofan --no-maglev --min-semi-space-size=32'

const FLAGS = [
  `--disable-features=${DISABLED_FEATURES.join(',')}`,
  ...(process.env.MEASURE || process.env.DAY ? [] : [V8_FLAGS]),
  '--disable-gpu',
  '--disable-quic',
  '--disable-background-networking',
  // A generated tone as the microphone, without a permission prompt.
  '--use-fake-device-for-media-stream',
  '--use-fake-ui-for-media-stream',
]

const contexts = new Set<BrowserContext>()

export async function launch(): Promise<Browser> {
  const isRoot = process.getuid?.() === 0
  const browser = await chromium.launch({
    executablePath: process.env.CHROMIUM ?? '/usr/bin/chromium-headless-shell',
    args: isRoot ? [...FLAGS, '--no-sandbox'] : FLAGS,
  })
  const newContext = browser.newContext.bind(browser)
  browser.newContext = async options => {
    const context = await newContext(options)
    // DOM snapshots stay off, because they add globals to pages and increase their memory use.
    await context.tracing.start()
    contexts.add(context.on('close', () => contexts.delete(context)))
    return context
  }
  return browser
}

/** Saves a trace of each open context, and a screenshot of each page. */
export async function saveTraces(): Promise<void> {
  if (contexts.size === 0) return
  const folder = mkdtempSync(join(tmpdir(), 'everdesk-trace-'))
  const save = async (context: BrowserContext, index: number) => {
    await context.tracing.stopChunk({ path: join(folder, `${index}.zip`) })
    await context.tracing.startChunk()
    for (const [at, page] of context.pages().entries())
      await page.screenshot({ path: join(folder, `${index}-${at}.png`), timeout: 10_000 })
  }
  await Promise.allSettled([...contexts].map(save))
  console.error(`Browser traces and screenshots: ${folder}`)
}

/** Opens a page and collects its errors, so that a test can assert that there are none. */
export async function openPage(context: BrowserContext): Promise<{ page: Page; errors: string[] }> {
  const page = await context.newPage()
  const errors: string[] = []
  page.on('pageerror', error => errors.push(String(error)))
  page.on('console', message => {
    if (message.type() === 'error') errors.push(message.text())
  })
  return { page, errors }
}

/** Opens an admin page from the navigation, first expanding its group if necessary, and then one of its tabs. */
export async function openAdminPage(page: Page, name: string, tab?: string): Promise<void> {
  const named = page.getByRole('link', { name, exact: true, includeHidden: true })
  const link = page.locator('.admin-menu').locator(named)
  await link.waitFor({ state: 'attached' })
  const collapsed = page.locator('.nav-group:not([open])', { has: named })
  if (await collapsed.count()) await collapsed.locator('summary').click()
  await link.click()
  if (!tab) return
  const tabLink = page.locator('.page-tabs').getByRole('link', { name: tab, exact: true })
  await tabLink.click()
  // Two tabs can have buttons of the same name.
  await tabLink.and(page.locator('[aria-current]')).waitFor()
}

/** Opens an entry of the console's sidebar, whether or not it is under More. */
export async function openView(page: Page, name: string): Promise<void> {
  const sidebar = page.getByRole('navigation', { name: 'Views' })
  const more = sidebar.getByRole('button', { name: 'More', exact: true })
  if ((await more.getAttribute('aria-expanded')) === 'false') await more.click()
  await sidebar.getByRole('button', { name }).click()
}
