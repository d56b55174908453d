import { afterEach, expect, it, vi } from 'vitest'
import { SiteApi } from '../../api/site-api.ts'
import { toProblem } from './problem.ts'

afterEach(() => void vi.unstubAllGlobals())

it('a name that a browser would resolve is refused before any request', async () => {
  const fetch = vi.fn(async () => new Response(null, { status: 204 }))
  vi.stubGlobal('fetch', fetch)
  const api = new SiteApi(['http://node/'], 'token', () => {})
  for (const path of ['automations/..', 'labels/.', 'canned/..?team=t1', 'channel-accounts/../test'])
    expect(await api.write('PUT', path).catch(toProblem), path).toMatchObject({ text: 'error.dot_name' })
  expect(fetch).not.toHaveBeenCalled()
  for (const path of ['automations/..a', 'labels/v1.', 'knowledge?q=/..']) await api.write('PUT', path)
  expect(fetch).toHaveBeenCalledTimes(3)
})
