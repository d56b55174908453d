// Goes from a node's first start to the first answered message, using no terminal after the start command.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Browser } from 'playwright-core'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { launch, openPage } from './browser.ts'
import { Cluster, PASSWORD, until } from './cluster.ts'
import { replyField } from './desk.ts'
import { TestProxy } from './proxy.ts'

const TWO_MINUTES_MS = 120_000

let browser: Browser
let cluster: Cluster
let shop: TestProxy

beforeAll(async () => {
  cluster = await Cluster.start(1)
  shop = await TestProxy.start()
  browser = await launch()
})

afterAll(async () => {
  await browser?.close()
  shop?.stop()
  await cluster?.stop()
})

test('a new user answers a visitor within two minutes', async () => {
  const startedAt = Date.now()
  const [node] = cluster.nodes
  // Without a terminal, the node writes the link to a file instead of printing it.
  const link = await until('the setup link exists', 10_000, () => {
    try {
      return readFileSync(join(node?.data ?? '', 'setup-link'), 'utf8').trim()
    } catch {
      return ''
    }
  })
  const { page, errors } = await openPage(await browser.newContext({ locale: 'en-GB' }))
  await page.goto(link)
  await page.getByLabel('Site name').fill('tents')
  await page.getByLabel('Display name').fill('Fern Lee')
  await page.getByLabel('Username').fill('Fern Lee')
  await page.getByLabel('Password').fill(PASSWORD)
  await page.getByRole('button', { name: 'Create site' }).click()
  await page.getByText('Use up to 64 letters').waitFor()
  await expect.poll(() => page.getByLabel('Username').getAttribute('aria-invalid')).toBe('true')
  const error = await page.locator('#login-error').boundingBox()
  const password = await page.locator('input[type=password]').first().boundingBox()
  expect(error?.y, 'the error is next to its field').toBeLessThan(password?.y ?? 0)
  await page.getByLabel('Username').fill('fern')
  await page.getByRole('button', { name: 'Create site' }).click()
  await page.getByLabel('Name', { exact: true }).fill('Tents and more')
  await page.getByRole('link', { name: 'Next: Installation' }).click()
  await page.locator('.page-tabs [aria-current]', { hasText: 'Install' }).waitFor()
  const snippet = await until('the snippet is shown', 10_000, async () =>
    (await page.locator('pre, textarea').allTextContents()).find(text => text.includes('widget.js')),
  )

  shop.pages['/'] = { body: `<!doctype html><title>Tents</title><p>Tents</p>${snippet}` }
  const { page: tents } = await openPage(await browser.newContext({ locale: 'en-GB' }))
  await tents.goto(shop.origin)
  await page.getByText('Widget installed').waitFor()
  await page.getByRole('link', { name: 'Next: Email' }).click()
  await page.getByRole('button', { name: 'Connect a mailbox' }).click()
  await page.getByRole('dialog').getByLabel('Name', { exact: true }).fill('Support')
  await page.getByRole('dialog').getByLabel('Email address').fill('help@tents.example')
  for (const name of ['Save', 'Done']) await page.getByRole('dialog').getByRole('button', { name }).click()
  await page.getByRole('listitem').getByText('Support', { exact: true }).waitFor()
  await page.getByRole('link', { name: 'Next: Teammates' }).click()
  await page.getByRole('row', { name: 'Fern Lee' }).getByRole('cell', { name: '6', exact: true }).waitFor()
  await tents.getByRole('button', { name: 'Open chat' }).click()
  const chat = tents.frameLocator('iframe')
  await chat.getByText('Tents and more').first().waitFor()
  await chat.getByRole('button', { name: 'Send us a message' }).click()
  await chat.getByRole('textbox', { name: 'Write a message' }).fill('Is the tent in stock?')
  await chat.getByRole('textbox', { name: 'Write a message' }).press('Enter')

  await page.goto(`http://127.0.0.1:${node?.port}/console/`)
  await page.getByText('Is the tent in stock?').first().click()
  await replyField(page).fill('Yes, in green.')
  await replyField(page).press('Enter')
  await chat.getByText('Yes, in green.').waitFor()
  expect(Date.now() - startedAt).toBeLessThan(TWO_MINUTES_MS)
  // The browser logs the refused username.
  expect(errors.filter(error => !error.includes('422'))).toEqual([])

  // The setup link works only once.
  const { page: second } = await openPage(await browser.newContext({ locale: 'en-GB' }))
  await second.goto(link)
  await second.getByLabel('Display name').fill('Alder')
  await second.getByLabel('Username').fill('alder')
  await second.getByLabel('Password').fill(PASSWORD)
  await second.getByRole('button', { name: 'Create site' }).click()
  await second.getByText('already has an owner').waitFor()
})
