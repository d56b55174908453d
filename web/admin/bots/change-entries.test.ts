import { afterEach, expect, it, vi } from 'vitest'
import { Site } from '../site/site.ts'
import { FakeApi } from '../testing/fake-api.ts'
import { changeEntries } from './change-entries.ts'
import { allEntries, exportEntries } from './entry.ts'

afterEach(() => vi.unstubAllGlobals())

it('changes a long selection in batches, and counts entries that are gone', async () => {
  const api = new FakeApi()
  vi.stubGlobal('fetch', api.fetch)
  const site = new Site({ site: 'pinemoss', name: 'fern', agent: 'a1', token: 'at_1' }, ['http://node/'], () => {})
  const gone = Array.from({ length: 200 }, (_, index) => `Gone ${index}`)
  expect(await changeEntries(site, ['Returns', ...gone, '发票'], { visibility: 'public' })).toEqual({
    missing: 200,
    flows: 0,
  })
  expect(api.writeRequests).toHaveLength(3)
  expect((await allEntries(site.api, '', { visibility: 'public' })).map(entry => entry.name)).toEqual([
    'Returns',
    '发票',
  ])
})

it('skips guided flows when it makes a selection public', async () => {
  const api = new FakeApi()
  vi.stubGlobal('fetch', api.fetch)
  const site = new Site({ site: 'pinemoss', name: 'fern', agent: 'a1', token: 'at_1' }, ['http://node/'], () => {})
  await site.api.write('PUT', 'knowledge/Returns', { questions: ['Return it'], answer: 'Done.', call: 'returns' })
  expect(await changeEntries(site, ['Returns', '发票'], { visibility: 'public' })).toEqual({ missing: 0, flows: 1 })
  expect((await allEntries(site.api, '', { visibility: 'public' })).map(entry => entry.name)).toEqual(['发票'])
  expect(await changeEntries(site, ['Returns'], { on: false })).toEqual({ missing: 0, flows: 0 })
})

it('lists and exports entries as agents-only until they are given to bots again', async () => {
  vi.stubGlobal('fetch', new FakeApi().fetch)
  const site = new Site({ site: 'pinemoss', name: 'fern', agent: 'a1', token: 'at_1' }, ['http://node/'], () => {})
  await site.api.write('PUT', 'knowledge/Returns', { questions: ['Return it'], answer: 'Done.', call: 'returns' })
  expect(await changeEntries(site, ['Returns', '发票'], { visibility: 'agents' })).toEqual({ missing: 0, flows: 1 })
  expect(await allEntries(site.api, '', { visibility: 'agents' })).toMatchObject([{ name: '发票' }])
  expect(await allEntries(site.api, '发票', { visibility: 'bots' })).toEqual([])
  expect(await exportEntries(site.api)).toContain('"agents_only":true')
  expect(await changeEntries(site, ['Returns', '发票'], { visibility: 'bots' })).toEqual({ missing: 0, flows: 0 })
  expect(await allEntries(site.api, '', { visibility: 'agents' })).toEqual([])
})
