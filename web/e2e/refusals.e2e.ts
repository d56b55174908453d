// Tests how the pages handle rate limits and full storage. The browser injects the errors in front of a real node.
import { createChallenge, verifySolution } from 'altcha-lib'
import { deriveKey } from 'altcha-lib/algorithms/pbkdf2'
import type { Page, Route } from 'playwright-core'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { attachFile, openWidget, TestSite, writeInWidget } from './test-site.ts'

const RETRY_AFTER_MS = 800
const site = new TestSite()
let page: Page

beforeAll(async () => {
  await site.start()
  page = await site.logIn()
})
afterAll(() => site.stop())

const limit = (route: Route, more = {}) =>
  route.fulfill({ status: 429, json: { retry_after_ms: RETRY_AFTER_MS, ...more } })

async function open(name: string): Promise<string> {
  const { session } = await site.customer(name)
  await page.locator(`#row-${session}`).click()
  await page.getByRole('textbox', { name: `Reply to ${name}` }).waitFor()
  return session
}

/** Reloads the console with a socket on which `handle` gets each `send`. A forwarded one can lose its response. */
async function interceptSends(
  handle: (id: number, forward: (isAckLost?: boolean) => void, respond: (frame: object) => void) => void,
) {
  await page.routeWebSocket(/v1\/ws/, socket => {
    const server = socket.connectToServer()
    const lost = new Set<number>()
    server.onMessage(text => lost.has(JSON.parse(String(text)).id) || socket.send(text))
    socket.onMessage(text => {
      const { id, send } = JSON.parse(String(text))
      const forward = (isAckLost = false) => {
        if (isAckLost) lost.add(id)
        server.send(text)
      }
      if (send) handle(id, forward, frame => socket.send(JSON.stringify(frame)))
      else forward()
    })
  })
  await page.reload()
}

test('a reply whose ack is lost is retried over HTTP, and stored once', async () => {
  let sends = 0
  await interceptSends((_, forward) => forward(++sends === 1))
  const session = await open('Amy')
  const retry = page.waitForResponse(response => response.request().postData() === '{"text":"你好"}')
  for (const text of ['你好', 'two']) {
    await page.keyboard.type(text)
    await page.keyboard.press('Enter')
  }
  expect(await (await retry).json()).toMatchObject({ dup: true })
  await expect.poll(() => site.sentTo(session)).toEqual(['message: 你好', 'message: two'])
})

test('rate-limited replies wait for retry_after_ms and keep their order', async () => {
  const times: number[] = []
  await interceptSends((id, forward, respond) =>
    times.push(Date.now()) === 1 ? respond({ id, error: { code: 'rate_limited' } }) : forward(),
  )
  const session = await open('Ann')
  await page.route('**/events', route => limit(route), { times: 1 })
  for (const text of ['one', 'two']) {
    await page.keyboard.type(text)
    await page.keyboard.press('Enter')
  }
  await expect.poll(() => site.sentTo(session)).toEqual(['message: one', 'message: two'])
  expect((times[1] ?? 0) - (times[0] ?? 0)).toBeGreaterThanOrEqual(RETRY_AFTER_MS)
})

test('an upload is retried after a rate limit, but not if storage is full', async () => {
  await open('Bob')
  let isLimited = true
  await page.route('**/attachments?name=limited.txt', route => (isLimited ? limit(route) : route.continue()))
  await page.route('**/attachments?name=full.txt', route => route.fulfill({ status: 507, json: {} }))
  await attachFile(page, 'drop', 'limited.txt')
  await page.getByText('Too many uploads').waitFor()
  isLimited = false
  await page.getByRole('button', { name: 'Remove limited.txt' }).waitFor()
  await attachFile(page, 'drop', 'full.txt')
  await page.getByRole('alert').getByText('Storage is full').waitFor()
})

test('the widget loads its solver for a challenge, and solves it', async () => {
  const keys = { deriveKey, hmacSignatureSecret: 'secret' }
  const challenge = await createChallenge({ ...keys, algorithm: 'PBKDF2/SHA-256', cost: 100, counter: 42 })
  const shop = await site.open('/')
  const steps: string[] = []
  shop.on('request', request => {
    if (request.url().includes('/challenge-')) steps.push('solver')
  })
  await shop.route('**/visitors', async route => {
    const { altcha } = route.request().postDataJSON()
    const isSolved = altcha && (await verifySolution({ ...keys, ...altcha })).verified
    steps.push(isSolved ? 'solved' : 'challenged')
    return isSolved ? route.continue({ postData: '{}' }) : limit(route, { challenge })
  })
  const panel = await openWidget(shop)
  await panel.getByRole('button', { name: 'Send us a message' }).click()
  await writeInWidget(panel, 'Hello')
  await panel.getByText('Delivered').waitFor()
  expect(steps).toEqual(['challenged', 'solver', 'solved'])
})
