import { expect, it } from 'vitest'
import type { SiteApi } from '../../api/site-api.ts'
import { fetchSummaries, searchSummaries } from './summaries.ts'

it("finds any customer's tickets by subject, before those that only mention it", async () => {
  const tickets = [
    { session: 'a', subject: 'Hello' },
    { session: 'b', subject: 'Broken lamp' },
  ]
  const responses: Record<string, object> = {
    'search?limit=50&q=broken%20lamp&allow_partial=true': { hits: ['a', 'b', 'a'].map(session => ({ session })) },
    'tickets?sessions=a,b': { tickets },
    'inbox/lines?sessions=a,b': { lines: tickets },
  }
  const api = { get: async (path: string) => responses[path] } as SiteApi
  expect((await searchSummaries(api, 'broken lamp')).map(({ ticket }) => ticket.session)).toEqual(['b', 'a'])
})

it('an unavailable shard fails only the summaries that it may have', async () => {
  const found = [{ session: 'a', subject: 'Hello' }]
  const api = { get: async (_: string) => ({ tickets: found, lines: found, partial: true }) } as SiteApi
  expect(await fetchSummaries(api, 'sessions=a')).toHaveLength(1)
  await expect(fetchSummaries(api, 'sessions=a,b')).rejects.toMatchObject({ status: 503 })
  await expect(fetchSummaries(api, 'number=7')).rejects.toMatchObject({ status: 503 })
})
