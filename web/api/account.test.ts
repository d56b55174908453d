import { afterEach, expect, it, vi } from 'vitest'
import { createFirstSite } from './account.ts'

afterEach(() => void vi.unstubAllGlobals())

it.each([200, 400])('setup turns ticket ownership on, and succeeds if that returns %i', async status => {
  const bodies: unknown[] = []
  vi.stubGlobal('fetch', async (url: URL, { body }: RequestInit) => {
    if (!String(url).endsWith('/rules')) return Response.json({ token: 'at_1', agent: {} })
    bodies.push(body)
    return Response.json({}, { status })
  })
  const account = await createFirstSite(['http://node/'], { link: 'l', site: 'demo', name: 'fern', password: 'p' })
  expect(account.token).toBe('at_1')
  expect(bodies).toEqual(['{"ticket_ownership":true}'])
})
