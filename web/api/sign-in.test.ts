import { afterEach, expect, test, vi } from 'vitest'
import { sendCode } from './sign-in.ts'

afterEach(() => vi.unstubAllGlobals())

test('a code is sent once, to a node that is reachable', async () => {
  const sentTo: string[] = []
  vi.stubGlobal('fetch', async (url: string) => {
    if (url.endsWith('/code')) sentTo.push(new URL(url).host)
    if (url.startsWith('http://down/')) throw new TypeError('connection refused')
    const response = Response.json({}, { status: url.endsWith('/code') ? 503 : 200 })
    return Object.defineProperty(response, 'url', { value: url })
  })
  const sending = sendCode(['http://down/', 'http://second/', 'http://third/'], 'ticket', '123456')
  await expect(sending).rejects.toMatchObject({ status: 503 })
  expect(sentTo).toEqual(['second'])
})
