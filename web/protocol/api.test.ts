import { afterEach, expect, test, vi } from 'vitest'
import { loadSite, requestAnyNode } from './api.ts'
import { VisitorApi } from './visitor-api.ts'

afterEach(() => vi.unstubAllGlobals())

const portal = (status = 200) =>
  new Response('<!doctype html><title>Log in to the network</title>', {
    status,
    headers: { 'Content-Type': 'text/html' },
  })

test("a captive portal's page is a temporary error with any status", async () => {
  for (const status of [200, 403, 404]) {
    vi.stubGlobal('fetch', async () => portal(status))
    await expect(new VisitorApi(['http://a/'], 'demo').createOrIdentify()).rejects.toMatchObject({ isTemporary: true })
    await expect(new VisitorApi(['http://a/'], 'demo').mailTranscript('vt_1')).resolves.toBe('later')
  }
})

test('an HTML response is accepted for a transcript', async () => {
  vi.stubGlobal('fetch', async () => portal())
  const transcript = await new VisitorApi(['http://a/'], 'demo').transcript('vt_1', 'html')
  expect(await transcript.text()).toContain('<!doctype html>')
})

test('the node that responded last is tried first', async () => {
  const hosts: string[] = []
  vi.stubGlobal('fetch', async (url: string) => {
    hosts.push(new URL(url).host)
    if (hosts.at(-1) === 'dead') throw new TypeError('network')
    return Response.json({})
  })
  for (let i = 0; i < 2; i++) await requestAnyNode(['http://dead/', 'http://b/'], 'sites/demo')
  expect(hosts).toEqual(['dead', 'b', 'b'])
})

test('picture URLs point to the node that responded', async () => {
  vi.stubGlobal('fetch', async (url: string) => {
    if (new URL(url).host === 'dead') throw new TypeError('network')
    return Response.json({ agents: [{ agent: 'a1', name: 'Fern', picture: '/v1/pictures/a1/9f86' }] })
  })
  const { agents } = await loadSite(['http://dead/', 'http://b/desk/'], 'demo')
  expect(agents).toMatchObject([{ picture: 'http://b/desk/v1/pictures/a1/9f86' }])
})
