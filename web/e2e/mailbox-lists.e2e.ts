// A mailbox's lists, report and replying notice, on a real node.
import { afterAll, beforeAll, expect, test } from 'vitest'
import { replyField } from './desk.ts'
import { SmtpServer } from './smtp.ts'
import { TestSite, WITHIN_MS } from './test-site.ts'

const site = new TestSite()
const smtp = new SmtpServer()

beforeAll(async () => site.start(1, ['--webhook-allow', '127.0.0.1/32', ...(await smtp.start())]))
afterAll(async () => {
  smtp.stop()
  await site.stop()
})

async function receive(to: string): Promise<string> {
  const { key } = await site.api<{ key: string }>('POST', 'keys', { name: 'mail', scopes: ['mail:receive'] })
  const head = ['From: lou@home.example', `To: ${to}`, 'Subject: Price', 'Message-ID: <price@example.org>']
  const headers = { Authorization: `Bearer ${key}`, 'Content-Type': 'message/rfc822' }
  const body = [...head, '', 'How much is it?'].join('\r\n')
  const response = await fetch(`${site.base}v1/mail/inbound/mime`, { method: 'POST', headers, body })
  return ((await response.json()) as { session: string }).session
}

test('a mailbox has its own lists and report, and shows that a teammate is replying', async () => {
  for (const [name, display_name] of Object.entries({ care: 'Customer care', billing: 'Billing' })) {
    const fields = { address: `${name}@shop.example` }
    await site.api('PUT', `channel-accounts/${name}`, { platform: 'email', display_name, fields })
  }
  for (const name of ['rowan', 'alder']) await site.cluster.agent(name)
  const writer = await site.logIn('/desk/console/', 'rowan')
  const session = await receive('care@shop.example')
  await writer.locator(`#row-${session}`).click()

  const watcher = await site.logIn('/desk/console/', 'alder')
  const views = watcher.getByRole('navigation', { name: 'Views' })
  const row = watcher.locator(`#row-${session}`)
  await views.getByRole('button', { name: 'Billing' }).click()
  await watcher.getByRole('region', { name: 'Billing' }).locator('.empty').waitFor()
  await views.getByRole('button', { name: 'Customer care' }).click()
  await row.waitFor()

  await replyField(writer).fill('One moment.')
  await row.getByText('rowan is replying').waitFor()
  await replyField(writer).fill('')
  await watcher.getByRole('navigation', { name: 'Show' }).getByRole('button', { name: 'Resolved' }).click()
  await writer.getByRole('button', { name: 'Resolve', exact: true }).click()
  await row.getByText('Resolved by rowan').waitFor()
  await expect
    .poll(() => site.api('GET', 'reports/summary?group_by=mailbox'), { timeout: WITHIN_MS })
    .toMatchObject({ rows: [{ mailbox: 'care', opened: 1, closed: 1 }] })
})
