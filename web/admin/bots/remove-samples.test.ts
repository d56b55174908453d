import { expect, it, vi } from 'vitest'
import type { Site } from '../site/site.ts'
import { NEW_ENTRY } from './entry.ts'
import { removeSamples } from './remove-samples.tsx'

it("removes the sample bot and its entries, but not the site's own", async () => {
  const bots = { sample: ['demo-shop'], own: [], shared: ['demo-shop', 'helper'] }
  const entries = Object.entries(bots).map(([name, bots]) => ({ ...NEW_ENTRY, name, bots }))
  const write = vi.fn(async () => ({ missing: [] }))
  const api = { get: async () => ({ entries, next: null }), write }
  await removeSamples({ api, write, refresh: async () => {} } as unknown as Site)
  expect(write.mock.calls).toEqual([
    ['POST', 'knowledge', { names: ['sample'], delete: true }],
    ['DELETE', 'bots/demo-shop'],
  ])
})
