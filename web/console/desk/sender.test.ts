import { afterEach, expect, it, vi } from 'vitest'
import { SiteApi } from '../../api/site-api.ts'
import type { ServerFrame } from '../../protocol/frames.ts'
import { Sender } from './sender.ts'

afterEach(() => void vi.unstubAllGlobals())

/** Sends the texts to a node that responds with these statuses in turn. Status 0 is a network error. */
async function send(texts: readonly string[], statuses: number[]) {
  const requests: [key: string, text: string][] = []
  vi.stubGlobal('fetch', async (_url: string, { headers, body }: RequestInit) => {
    requests.push([new Headers(headers).get('Idempotency-Key') ?? '', JSON.parse(String(body)).text])
    const status = statuses.shift()
    if (!status) throw new TypeError('Failed to fetch')
    return Response.json({ seq: requests.length, ts: 1 }, { status })
  })
  const sender = new Sender(new SiteApi(['http://node.test/'], 'token', () => {}), 's')
  const frames = await Promise.all(
    texts.map(
      (text, n) =>
        new Promise<ServerFrame>(resolve => sender.request({ session: 's', cid: `c${n}`, n, text }, resolve)),
    ),
  )
  return { requests, results: frames.map(({ ack, error }) => ack?.cid ?? error?.code) }
}

it('retries a message with the same idempotency key until it is acknowledged', async () => {
  const { requests, results } = await send(['one', 'two'], [0, 201, 201])
  expect(requests).toEqual([
    ['c0', 'one'],
    ['c0', 'one'],
    ['c1', 'two'],
  ])
  expect(results).toEqual(['c0', 'c1'])
})

it('reports a rejected message, and sends the next with its own key', async () => {
  const { requests, results } = await send(['late', 'next'], [422, 201])
  expect(requests).toEqual([
    ['c0', 'late'],
    ['c1', 'next'],
  ])
  expect(results).toEqual(['forbidden', 'c1'])
})
