import { afterEach, expect, it, vi } from 'vitest'
import { closeOnBack } from './back-button.ts'

afterEach(() => vi.unstubAllGlobals())

it('a window that grows does not go back, and closing the panel still does', () => {
  const history = { state: {}, pushState: (state: object) => Object.assign(history, { state }), back: vi.fn() }
  vi.stubGlobal('history', history)
  vi.stubGlobal('addEventListener', vi.fn())
  const syncHistory = closeOnBack(vi.fn(), new AbortController().signal)
  syncHistory(true, true, true)
  syncHistory(true, false, true)
  expect(history.back).not.toHaveBeenCalled()
  syncHistory(false, false, true)
  expect(history.back).toHaveBeenCalledOnce()
})
