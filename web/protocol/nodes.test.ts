import 'fake-indexeddb/auto'
import { afterEach, expect, test, vi } from 'vitest'
import { chooseStore } from './host-nodes.ts'
import { isListed, nodesFromUrl, ownNode } from './nodes.ts'
import { openStore } from './store.ts'

function visit(url: string, listed?: string) {
  vi.stubGlobal('location', new URL(url))
  vi.stubGlobal('document', { querySelector: () => (listed ? { content: listed } : null) })
}

afterEach(() => vi.unstubAllGlobals())

test('a link selects listed nodes and paths of its own origin', () => {
  visit('https://chat.example/console/?nodes=n3:8080,other.example,n2:8080,chat.example/n4', 'n2:8080 n3:8080')
  expect(nodesFromUrl()).toEqual(['https://n3:8080/', 'https://n2:8080/', 'https://chat.example/n4/'])
})

test.each([
  '',
  'other.example',
  'n2:8081',
  'n2:8080@other.example',
  'n2:8080/path',
  'other.example/n2:8080',
  'other.example#n2:8080',
  'other.example\\@n2:8080',
  '//other.example',
  '\\\\other.example',
  'chat.example@other.example',
  'chat.example.other.example',
  'chat.example:8443',
  'chat.example//other.example',
  'chat.example/redirect?to=other.example',
  'chat.example/a/../b',
])('a link cannot select %j', node => {
  for (const listed of ['n2:8080', undefined]) {
    visit(`https://chat.example/console/?nodes=${encodeURIComponent(node)}`, listed)
    expect(nodesFromUrl()).toEqual([])
  }
})

test('a host page that the site allows by name may choose any node', () => {
  visit('https://chat.example/widget/?site=demo', '*')
  expect(isListed('https://chat2.example/desk/')).toBe(true)
})

test.each([
  ['/console/', '/'],
  ['/desk/console/index.html', '/desk/'],
  ['//other.example/console/', '//other.example/'],
  ['/\\other.example/console/', '//other.example/'],
])('the page at %s stays on its origin', (path, base) => {
  visit(`https://chat.example${path}`)
  expect(ownNode('console')).toBe(`https://chat.example${base}`)
})

function choose(site: string, ...nodes: string[]) {
  visit(`https://chat.example/widget/?site=${site}`, 'n2:8080')
  return chooseStore(site, nodes, name => openStore(undefined, name))
}

test('unlisted nodes share a store only with pages that specify the same nodes', async () => {
  const key = ['account', 'shop']
  const [store, nodes] = await choose('shop', 'https://a/', 'https://b/')
  expect(nodes).toEqual(['https://a/', 'https://b/'])
  await store.write([[key, 'token']])
  const read = async (...named: string[]) => (await choose('shop', ...named))[0].get(key)
  expect(await read('https://b/', 'https://a/')).toBe('token')
  expect(await read('https://a/', 'https://b/', 'https://other/')).toBeUndefined()
  expect(await read('https://n2:8080/')).toBeUndefined()
})

test.each([
  ['n2:8080', 'https://n2:8080/'],
  ['https://n2:8080', 'https://n2:8080/'],
  ['other.example/desk', 'https://other.example/desk/'],
  ['/n2/', '/n2/'],
])('a host page can specify a node as %s', async (named, url) => {
  expect((await choose('spellings', named))[1]).toEqual([url])
})

test('a visitor in the shared store is kept, without the unlisted nodes', async () => {
  const key = ['account', 'demo']
  const [early] = await choose('demo', 'https://other/')
  await (await openStore()).write([[key, 'token']])
  expect(await early.get(key)).toBeUndefined()
  const [late, nodes] = await choose('demo', 'https://other/', 'https://n2:8080/')
  expect([await late.get(key), nodes]).toEqual(['token', ['https://n2:8080/']])
})
