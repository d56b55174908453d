import { afterEach, expect, test, vi } from 'vitest'
import { AdminClient, passwordAuthorization } from './admin-client.ts'

afterEach(() => vi.unstubAllGlobals())

test('a poll that is rejected while TOTP is turned on is retried with the token', async () => {
  vi.stubGlobal('fetch', async (url: string, { headers }: RequestInit) => {
    if (url.endsWith('/totp')) return new Promise(done => setTimeout(done, 20, Response.json({ token: 'new' })))
    const status = new Headers(headers).get('Authorization') === 'Bearer new' ? 200 : 401
    return Response.json({ node: 'n1' }, { status })
  })
  const client = new AdminClient('http://node/', passwordAuthorization('secret'))
  await expect(client.request('cluster')).rejects.toMatchObject({ status: 401 })
  void client.replaceCredential('totp', { method: 'PUT' })
  expect(await client.request('cluster')).toEqual({ node: 'n1' })
})
