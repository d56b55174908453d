import { afterEach, beforeEach, expect, it, vi } from 'vitest'
import { Site } from '../site/site.ts'
import { FakeApi } from '../testing/fake-api.ts'
import { NEW_ENTRY } from './entry.ts'
import { saveEntry } from './save-entry.ts'

let api: FakeApi
const site = new Site({ site: 'pinemoss', name: 'fern', agent: 'a1', token: 'at_1' }, ['http://node/'], () => {})
const entry = (name: string) => ({ ...NEW_ENTRY, name, questions: ['Can I send this back?'], answer: 'Yes.' })
const writes = () => api.writeRequests.map(({ method, path }) => `${method} ${path}`)

beforeEach(() => {
  api = new FakeApi()
  vi.stubGlobal('fetch', api.fetch)
})
afterEach(() => vi.unstubAllGlobals())

it('never overwrites another entry', async () => {
  expect(await saveEntry(site, entry('returns'), null)).toBeNull()
  expect(await saveEntry(site, entry('Returns'), 'Repairs')).toBeNull()
  expect(writes()).toEqual([])
})

it('renames an entry with one request', async () => {
  expect(await saveEntry(site, entry('Exchanges'), 'Returns')).toMatchObject({ name: 'Exchanges', similar: [] })
  expect(writes()).toEqual(['PUT knowledge/Returns'])
})

it('keeps an entry whose name changes only in case', async () => {
  await saveEntry(site, entry('RETURNS'), 'Returns')
  expect(await site.api.get('knowledge/returns')).toMatchObject({ name: 'RETURNS', answer: 'Yes.' })
})
