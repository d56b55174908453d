import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { SiteApi } from './site-api.ts'

beforeEach(() => vi.useFakeTimers())
afterEach(() => {
  vi.useRealTimers()
  vi.unstubAllGlobals()
})

/** A node that is overloaded for its first `refusals` requests. */
function overloadedNode(refusals: number, retry_after_ms = 1000) {
  const problem = { type: 'urn:everdesk:problem:overloaded', retry_after_ms }
  let requests = 0
  const fetch = vi.fn(async () =>
    ++requests > refusals ? Response.json({ lines: [] }) : Response.json(problem, { status: 503 }),
  )
  vi.stubGlobal('fetch', fetch)
  return { fetch, api: new SiteApi(['http://a/'], 'token', () => {}) }
}

async function settled(request: Promise<unknown>) {
  let result: unknown
  request.then(
    value => (result = value),
    error => (result = error),
  )
  while (result === undefined) await vi.advanceTimersByTimeAsync(100)
  return result
}

test('a read that an overloaded node refuses is retried after the delay', async () => {
  const { api, fetch } = overloadedNode(2)
  const read = api.get('inbox')
  await vi.advanceTimersByTimeAsync(999)
  expect(fetch).toHaveBeenCalledTimes(1)
  expect(await settled(read)).toEqual({ lines: [] })
  expect(fetch).toHaveBeenCalledTimes(3)
})

test('a read fails after five retries', async () => {
  const { api, fetch } = overloadedNode(Infinity)
  expect(await settled(api.get('inbox'))).toMatchObject({ status: 503 })
  expect(fetch).toHaveBeenCalledTimes(6)
})

test('a shed report fails at once', async () => {
  const { api, fetch } = overloadedNode(1, 10_000)
  expect(await settled(api.get('reports/summary'))).toMatchObject({ status: 503 })
  expect(fetch).toHaveBeenCalledTimes(1)
})

test('signing out ends the retries', async () => {
  const { api, fetch } = overloadedNode(1)
  const read = api.get('inbox')
  api.stop()
  expect(await settled(read)).toMatchObject({ isTemporary: true })
  expect(fetch).toHaveBeenCalledTimes(1)
})
