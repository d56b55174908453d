import { expect, it } from 'vitest'
import type { SiteApi } from '../../api/site-api.ts'
import { searchSummaries } from './summaries.ts'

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
