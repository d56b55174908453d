import { afterEach, expect, test, vi } from 'vitest'
import { SiteApi } from '../../api/site-api.ts'
import { FakeSite } from '../testing/fake-site.ts'
import { SuggestedReplies } from './suggested-replies.ts'

afterEach(() => vi.unstubAllGlobals())

function setUp() {
  const site = new FakeSite()
  site.visitor('s', 'Hello')
  vi.stubGlobal('fetch', site.fetch)
  return { site, replies: new SuggestedReplies(new SiteApi(['http://node/'], 'at_1', () => {})) }
}

test('a site without entries causes only one request', async () => {
  const { site, replies } = setUp()
  for (const text of ['', 're', 'refund']) expect(await replies.find('s', text)).toEqual([])
  expect(site.requests.map(({ path }) => path)).toEqual(['knowledge'])
})

test('answers keep their formatting', async () => {
  const { site, replies } = setUp()
  site.entries = [{ entry: 'Refunds', answer: '**Yes**, [here](https://a.example).', score: 1, agents_only: false }]
  expect(await replies.find('s', 'refund')).toMatchObject([{ answer: '**Yes**, [here](https://a.example).' }])
  expect(site.requests.at(-1)?.body).toEqual({ text: 'refund' })
})
