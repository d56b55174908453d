import { afterEach, expect, it, vi } from 'vitest'
import { createFirstSite } from './account.ts'

afterEach(() => void vi.unstubAllGlobals())

it.each([200, 400])("setup saves only the owner's name, and succeeds if that returns %i", async status => {
  const saved: Record<string, unknown> = {}
  vi.stubGlobal('fetch', async (url: URL, { method, body }: RequestInit) => {
    if (method !== 'PUT') return Response.json({ token: 'at_1', agent: { agent: 'a1' } })
    saved[new URL(url).pathname] = JSON.parse(String(body))
    return Response.json({}, { status })
  })
  const setup = { link: 'l', site: 'demo', name: 'fern', password: 'p' }
  expect((await createFirstSite(['http://node/'], setup, 'Fern Lee')).token).toBe('at_1')
  expect(saved).toEqual({ '/v1/me/profile': { name: 'Fern Lee' } })
})
