import { expect, it } from 'vitest'
import type { SiteApi } from '../../api/site-api.ts'
import { countUnlisted, type Figure, type Found, readMore } from './figure.ts'

const figure: Figure = { title: '', metric: 'closed', count: 5, query: { from: 1, to: 9, zone: 'UTC', team: 't0' } }
const entries = (...counts: number[]) => counts.map(count => ({ session: 's', at_ms: 2, count, line: null }))

it("continues with the report's period and filter, past empty pages", async () => {
  const pages: Found[] = [
    { entries: [], next: 'p2' },
    { entries: entries(2), next: null },
  ]
  const paths: string[] = []
  const api = { get: async (path: string) => pages[paths.push(path) - 1] } as Pick<SiteApi, 'get'>
  expect(await readMore(api, figure, { entries: entries(1), next: 'p1' })).toEqual({
    entries: entries(1, 2),
    next: null,
  })
  const path = 'reports/drilldown?from=1&to=9&zone=UTC&team=t0&metric=closed'
  expect(paths).toEqual([`${path}&after=p1`, `${path}&after=p2`])
})

it('counts missing conversations only when the list is complete', () => {
  expect(countUnlisted(figure, { entries: entries(1, 2), next: null })).toBe(2)
  expect(countUnlisted(figure, { entries: entries(1, 2), next: 'p1' })).toBe(0)
  expect(countUnlisted(figure, { entries: entries(6), next: null })).toBe(0)
})
