import { afterEach, expect, it, vi } from 'vitest'
import { lazy } from './lazy.tsx'

// The test calls the component as a function, without a DOM.
vi.mock('preact/hooks', () => ({ useState: () => [0, () => {}], useEffect: () => {} }))
afterEach(() => void vi.useRealTimers())

it('shows an error while the code fails to load, and the page after a retry', async () => {
  vi.useFakeTimers()
  const Page = () => null
  const Lazy = lazy<object>(vi.fn().mockRejectedValueOnce(new Error('offline')).mockResolvedValue(Page))
  const props = { until: <p>loading</p>, failed: <p>failed</p> }
  const loaded = Lazy.preload()
  expect(Lazy(props)).toBe(props.until)
  await vi.advanceTimersByTimeAsync(0)
  expect(Lazy(props)).toBe(props.failed)
  await vi.runAllTimersAsync()
  await loaded
  expect(Lazy(props)?.type).toBe(Page)
})
