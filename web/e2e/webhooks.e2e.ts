// An admin subscribes a webhook to new conversations with their customer, and tests its endpoint.

import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { json } from 'node:stream/consumers'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { saveDialog, TestSite, WITHIN_MS } from './test-site.ts'

const site = new TestSite()
const payloads: unknown[] = []
let status = 503
const endpoint = createServer(async (request, response) => {
  payloads.push(await json(request))
  response.writeHead(status).end()
})

beforeAll(async () => {
  await new Promise<void>(done => endpoint.listen(0, '127.0.0.1', done))
  await site.start(1, ['--webhook-allow', '127.0.0.1/32'])
})
afterAll(async () => {
  await site.stop()
  endpoint.close()
})

test('an admin chooses the events and details, and sees the status of a test', async () => {
  const admin = await site.logIn('/desk/admin/#webhooks')
  await admin.getByRole('button', { name: 'New webhook' }).first().click()
  await admin.getByRole('textbox', { name: 'Name' }).fill('crm')
  await admin.getByLabel('Endpoint URL').fill(`http://127.0.0.1:${(endpoint.address() as AddressInfo).port}/hook`)
  await admin.getByLabel('opened (a conversation began)').check()
  await admin.getByLabel('missed (a reply').check()
  await admin.getByRole('switch', { name: 'Include the customer and the ticket' }).click()
  await admin.getByRole('button', { name: 'Save' }).click()
  await admin.getByRole('dialog', { name: 'Signing secret' }).waitFor()
  await admin.reload()

  await admin.getByRole('button', { name: 'Send test' }).click()
  await admin.getByText('Not delivered: status 503').waitFor()
  status = 202
  await admin.getByRole('button', { name: 'Send test' }).click()
  await admin.getByText('Delivered: status 202').waitFor()

  await admin.getByRole('button', { name: /^Edit/ }).click()
  await admin.getByLabel('Retry period').fill('2')
  await saveDialog(admin)
  expect(await site.api('GET', 'webhooks/crm')).toMatchObject({ kinds: ['missed', 'opened'], details: true })
  await site.customer('Mia')
  await expect
    .poll(() => payloads, { timeout: WITHIN_MS })
    .toMatchObject([
      { type: 'test' },
      { type: 'test' },
      { type: 'opened', customer: { name: 'Mia' }, ticket: { channel: 'web' } },
    ])
})
