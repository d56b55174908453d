// Keyboard shortcuts work as soon as a page is shown.
import { afterAll, beforeAll, expect, test } from 'vitest'
import { TestSite, WITHIN_MS } from './test-site.ts'

const site = new TestSite()

beforeAll(() => site.start(1))
afterAll(() => site.stop())

/** Runs in the page. Presses Ctrl+K before the first frame that has the navigation. */
function searchAtOnce(): void {
  const observer = new MutationObserver(() => {
    if (!document.querySelector('nav')) return
    observer.disconnect()
    document.body.dispatchEvent(new KeyboardEvent('keydown', { key: 'k', ctrlKey: true, bubbles: true }))
  })
  observer.observe(document.body, { childList: true, subtree: true })
}

test.each(['/desk/console/', '/desk/admin/'])('Ctrl+K opens the search in %s at once, at any width', async path => {
  const page = await site.logIn(path, 'fern', searchAtOnce)
  await expect.poll(() => page.getByRole('dialog').getByRole('combobox').count(), { timeout: WITHIN_MS }).toBe(1)
  await page.setViewportSize({ width: 375, height: 740 })
  expect(await page.getByRole('dialog').getByRole('combobox').isVisible()).toBe(true)
})
