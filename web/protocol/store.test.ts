import 'fake-indexeddb/auto'
import { expect, test } from 'vitest'
import { memoryStore, openStore } from './store.ts'

test.each([
  ['device', openStore],
  ['memory', async () => memoryStore()],
])('the %s store lists rows in key order', async (_, open) => {
  const store = await open()
  const rows = [10, 9, 2].map(n => [['unsent', 'demo', 'd-1', n], `text ${n}`] as const)
  await store.write([...rows, [['unsent', 'demo', 'd-2', 1], 'other'], [['unsent', 'demos', 'd-1', 1], 'another site']])
  expect(await store.list(['unsent', 'demo', 'd-1'])).toEqual(['text 2', 'text 9', 'text 10'])
  expect(await store.list(['unsent', 'demo'])).toHaveLength(4)
  await store.write([
    [['unsent', 'demo', 'd-1', 9], undefined],
    [['account', 'demo'], { token: 't' }],
  ])
  expect(await store.list(['unsent', 'demo', 'd-1'])).toEqual(['text 2', 'text 10'])
  expect(await store.get(['account', 'demo'])).toEqual({ token: 't' })
  expect(await store.get(['account', 'other'])).toBeUndefined()
})

test('the device store persists across page loads', async () => {
  await (await openStore()).write([[['draft', 'demo'], 'half a sent']])
  expect(await (await openStore()).get(['draft', 'demo'])).toBe('half a sent')
})
