import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { SiteApi } from '../../api/site-api.ts'
import { quickSearch } from './quick-search.ts'
import { searchNumber, ticketNumberIn } from './search-messages.ts'

beforeEach(() => void vi.useFakeTimers())
afterEach(() => {
  vi.useRealTimers()
  vi.unstubAllGlobals()
})

/** Returns each report as its status and its numbers of hits and customers. */
async function search({ status = 200, delay_ms = 0, partial = false, isShardDown = false }) {
  vi.stubGlobal('fetch', async (url: string) => {
    if (url.includes('/customers')) return Response.json({ customers: [{}], next: null, partial })
    await new Promise(resolve => setTimeout(resolve, delay_ms))
    return Response.json({ hits: [{}], partial: isShardDown }, { status })
  })
  const reports: string[] = []
  void quickSearch(new SiteApi(['http://node/'], 'at_1', () => {}), 'tent', ({ status, hits, customers }) =>
    reports.push(`${status} ${hits.length} ${customers.length}`),
  )
  await vi.advanceTimersByTimeAsync(9000)
  return reports
}

test('only a number is looked up as a ticket', async () => {
  vi.stubGlobal('fetch', async (url: string) =>
    Response.json({ tickets: [{ session: new URL(url).searchParams.get('number') }], partial: false }),
  )
  const api = new SiteApi(['http://node/'], 'at_1', () => {})
  expect((await searchNumber(api, '#42')).items).toEqual([{ session: '42' }])
  expect((await searchNumber(api, 'tent')).items).toEqual([])
})

test('a ticket number can be typed without # or in full-width characters', () => {
  expect(['#42', '＃４２', '42', '# 42', '#4x', '0170'].map(ticketNumberIn)).toEqual([
    '42',
    '42',
    '42',
    '42',
    undefined,
    undefined,
  ])
})

test('a complete search is reported once', async () => {
  expect(await search({})).toEqual(['done 1 1'])
})

test('customers are shown while the message search hangs, and after it fails', async () => {
  expect(await search({ status: 503, delay_ms: 8000 })).toEqual(['slow 0 1', 'failed 0 1'])
})

test('a partial list of customers marks the search as partial', async () => {
  expect(await search({ partial: true })).toEqual(['partial 1 1'])
})

test('hits from the other shards are shown while one is down', async () => {
  expect(await search({ isShardDown: true })).toEqual(['partial 1 1'])
})

test('an invalid query is not reported as an outage', async () => {
  expect(await search({ status: 400 })).toEqual(['done 0 1'])
})
