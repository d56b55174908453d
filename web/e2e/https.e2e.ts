// Chromium uses the console and the widget through a node's own HTTPS listener, with each transport.
import { execFileSync } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Browser, Page } from 'playwright-core'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { launch } from './browser.ts'
import { Cluster, PASSWORD } from './cluster.ts'
import { replyField } from './desk.ts'
import { freePort } from './ports.ts'
import { attachFile, openWidget, writeInWidget } from './test-site.ts'

const directory = mkdtempSync(join(tmpdir(), 'everdesk-https-'))
let browser: Browser
let cluster: Cluster
let origin: string
let agent: Page

async function newPage(): Promise<Page> {
  return (await browser.newContext({ ignoreHTTPSErrors: true, locale: 'en-US' })).newPage()
}

beforeAll(async () => {
  const [cert, key] = [join(directory, 'cert.pem'), join(directory, 'key.pem')]
  const request = 'req -x509 -newkey rsa:2048 -nodes -subj /CN=test -addext subjectAltName=IP:127.0.0.1'.split(' ')
  execFileSync('openssl', [...request, '-out', cert, '-keyout', key], { stdio: 'ignore' })
  const address = `127.0.0.1:${await freePort()}`
  origin = `https://${address}`
  cluster = await Cluster.start(1, ['--https-listen', address, '--tls-cert', cert, '--tls-key', key])
  await cluster.agent('ann')
  browser = await launch()
  agent = await newPage()
  await agent.goto(`${origin}/console/`)
  await agent.getByLabel('Site').fill('demo')
  await agent.getByLabel('Username').fill('ann')
  await agent.getByLabel('Password').fill(PASSWORD)
  await agent.keyboard.press('Enter')
  await agent.getByRole('heading', { name: 'Your inbox' }).waitFor()
})

afterAll(async () => {
  await browser?.close()
  await cluster?.stop()
  rmSync(directory, { recursive: true, force: true })
})

/** Opens the demo shop in a browser that blocks the transports before `transport`. Also returns those that it uses. */
async function openShop(transport: string): Promise<{ page: Page; used: Set<string> }> {
  const page = await newPage()
  const used = new Set<string>()
  if (transport !== 'websocket') await page.routeWebSocket(/\/v1\/ws/, socket => socket.close())
  if (transport === 'poll') await page.route(/\/v1\/sse/, route => route.abort())
  page.on('websocket', socket => socket.on('framereceived', () => used.add('websocket')))
  page.on('request', request => {
    const [, name] = /\/v1\/(sse|poll)\/[^/?]+\?/.exec(request.url()) ?? []
    if (name) used.add(name)
  })
  await page.goto(`${origin}/demo/`)
  return { page, used }
}

test.each(['websocket', 'sse', 'poll'])('a visitor gets an answer and a file by %s', async transport => {
  const { page, used } = await openShop(transport)
  const panel = await openWidget(page)
  await panel.getByRole('button', { name: 'Send us a message' }).click()
  await writeInWidget(panel, 'How long does shipping take?')
  await panel.getByRole('button', { name: 'Talk to a person' }).click()

  // The row of the previous visitor may still be in the list.
  await agent.getByRole('listbox', { name: 'Your inbox' }).getByRole('option').filter({ hasNotText: 'You:' }).click()
  await replyField(agent).fill('See the attachment')
  await attachFile(agent, 'drop', 'rates.txt')
  await agent.getByRole('button', { name: 'Remove rates.txt' }).waitFor()
  await replyField(agent).press('Enter')

  const link = panel.getByRole('log').getByRole('link', { name: /rates\.txt/ })
  expect(await link.evaluate(async (a: HTMLAnchorElement) => (await fetch(a.href)).text())).toBe('1')
  expect([...used]).toEqual([transport])
  const protocols = await link.evaluate(() =>
    performance.getEntriesByType('resource').map(entry => (entry as PerformanceResourceTiming).nextHopProtocol),
  )
  expect([...new Set(protocols.filter(Boolean))]).toEqual(['h2'])

  await agent.getByRole('button', { name: 'Resolve', exact: true }).first().click()
  await panel.getByText('ended').first().waitFor()
  await page.context().close()
})
