import { afterEach, beforeEach, expect, it, vi } from 'vitest'
import { waitForErasure } from './erasure-progress.ts'

beforeEach(() => void vi.useFakeTimers())
afterEach(() => void vi.useRealTimers())

it('reports what is left until the erasure finishes, also after a failed read', async () => {
  const get = vi.fn().mockResolvedValueOnce({ erasing: true, conversations: 400 })
  get.mockRejectedValueOnce(new Error('503')).mockResolvedValueOnce({ erasing: true, conversations: 100 })
  get.mockResolvedValueOnce({ erasing: false })
  const onProgress = vi.fn()
  const erased = waitForErasure({ get }, '1f', onProgress, new AbortController().signal)
  await vi.runAllTimersAsync()
  expect(await erased).toBe(true)
  expect(onProgress.mock.calls).toEqual([[{ left: 400, all: 400 }], [{ left: 100, all: 400 }]])
})

it('stops polling when the page is left', async () => {
  const get = vi.fn().mockResolvedValue({ erasing: true, conversations: 400 })
  const page = new AbortController()
  const erased = waitForErasure({ get }, '1f', () => page.abort(), page.signal)
  await vi.runAllTimersAsync()
  expect([await erased, get.mock.calls.length]).toEqual([false, 1])
})
