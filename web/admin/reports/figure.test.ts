import { expect, it } from 'vitest'
import type { SiteApi } from '../../api/site-api.ts'
import { findLines, type Subset } from './figure.ts'
import type { Query } from './report.ts'

async function find(subset: Subset, query: Query, pages: object[][]) {
  const paths: string[] = []
  const get = async (path: string) => {
    const at = paths.push(path)
    return { lines: pages[at - 1], next: at < pages.length ? `p${at}` : null, partial: false }
  }
  const figure = { title: '', subset, query: { from: 1, zone: 'UTC', ...query } }
  return { paths, ...(await findLines({ get } as Pick<SiteApi, 'get'>, figure, null)) }
}

it("lists with the report's period and filter, past empty pages", async () => {
  const { paths, lines } = await find('resolved', { to: 9, agent: 'a2' }, [[], [{ session: 's' }]])
  expect(paths).toEqual(['inbox?from=1&agent=a2&state=closed&to=9', 'inbox?from=1&agent=a2&state=closed&to=9&after=p1'])
  expect(lines).toEqual([{ session: 's' }])
})

it("includes conversations that were active after today's report was opened", async () => {
  expect((await find('rated', { to: Date.now() + 1000 }, [[]])).paths).toEqual(['inbox?from=1&rating_min=1'])
})

it('picks out conversations without an agent or a team', async () => {
  const page = [{ agent: 'a1' }, { team: 't2' }, { team: 't0' }, {}]
  expect((await find('abandoned', { to: 9, team: 't0' }, [page])).lines).toEqual([{ team: 't0' }, {}])
})
