// The pages under rate limits and a storage quota. Each test lowers its own limit.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { openWidget, TestSite, WITHIN_MS, writeInWidget } from './test-site.ts'

const site = new TestSite()
const TEXTS = ['one', 'two', 'three', 'four', 'five']
/** One message in two seconds. A busy machine can take a second to type one, and would never exceed a higher limit. */
const SENDS_PER_MINUTE = 30
const ALL_SENT = { timeout: 40_000 }

beforeAll(async () => {
  await site.start()
  await site.api('PUT', 'seats/a1', { capacity: 20, teams: [] })
})
afterAll(() => site.stop())

function limit(name: string, perMinute: number, burst: number) {
  site.cluster.admin('settings', 'set', `${name}_per_minute`, '--value', String(perMinute))
  site.cluster.admin('settings', 'set', `${name}_burst`, '--value', String(burst))
}

async function setQuota(mib: number) {
  const [{ data = '', admin = 0 } = {}] = site.cluster.nodes
  const { token } = JSON.parse(readFileSync(join(data, 'admin.json'), 'utf8'))
  const response = await fetch(`http://127.0.0.1:${admin}/admin/v1/sites/demo/quota`, {
    method: 'PUT',
    headers: { Authorization: `Bearer ${token}`, 'Content-Type': 'application/json' },
    body: JSON.stringify({ mib }),
  })
  expect(response.ok).toBe(true)
}

async function startChat(text: string) {
  const page = await site.open('/')
  const requested: string[] = []
  page.on('request', request => requested.push(request.url()))
  const frames: string[] = []
  page.on('websocket', socket => socket.on('framereceived', ({ payload }) => frames.push(String(payload))))
  const panel = await openWidget(page)
  await panel.getByRole('button', { name: 'Send us a message' }).click()
  await writeInWidget(panel, text)
  await panel.getByText('Delivered').waitFor({ timeout: 3 * WITHIN_MS })
  const session = /"session":"(\w+)"/.exec(frames.join())?.[1] ?? ''
  const attach = (name: string, bytes = 1) =>
    panel.getByRole('textbox', { name: 'Write a message' }).evaluate(
      (field, [name, bytes]) => {
        const clipboardData = new DataTransfer()
        clipboardData.items.add(new File([crypto.getRandomValues(new Uint8Array(1)), new Uint8Array(bytes)], name))
        field.dispatchEvent(new ClipboardEvent('paste', { bubbles: true, clipboardData }))
      },
      [name, bytes] as const,
    )
  return { page, panel, session, frames, attach, hasSolver: requested.some(url => url.includes('/challenge-')) }
}

test("a visitor's rate-limited messages arrive once and in order", async () => {
  limit('visitor_sends', SENDS_PER_MINUTE, 1)
  const { page, panel, session, frames } = await startChat('Hello')
  for (const text of TEXTS) await writeInWidget(panel, text)
  const texts = async () => {
    const { events } = await site.api<{ events: { text?: string }[] }>('GET', `conversations/${session}/events`)
    return events.flatMap(({ text }) => text ?? [])
  }
  await expect.poll(texts, ALL_SENT).toEqual(['Hello', ...TEXTS])
  expect(frames.join()).toContain('rate_limited')
  await page.context().close()
})

test("an agent's rate-limited replies arrive once and in order", async () => {
  limit('agent_sends', SENDS_PER_MINUTE, 1)
  const page = await site.logIn()
  const { session } = await site.customer('Ann')
  let refusals = 0
  page.on('response', response => {
    if (response.status() === 429) refusals++
  })
  // The previous chat is assigned at the same time and moves the row, so a click at its position could miss it.
  await page.locator(`#row-${session}`).dispatchEvent('click')
  const field = page.getByRole('textbox', { name: 'Reply to Ann' })
  for (const text of TEXTS) {
    await field.fill(text)
    await field.press('Enter')
  }
  await expect.poll(() => site.sentTo(session), ALL_SENT).toEqual(TEXTS.map(text => `message: ${text}`))
  expect(refusals).toBeGreaterThan(0)
  expect(refusals).toBeLessThanOrEqual(2 * TEXTS.length)
  await page.context().close()
})

test('a rate-limited upload shows a notice and is retried', async () => {
  limit('visitor_uploads', 20, 1)
  const { page, panel, attach } = await startChat('Two files')
  await attach('first.txt')
  await panel.getByRole('button', { name: 'Remove first.txt' }).waitFor()
  await attach('second.txt')
  await panel.getByText('Too many uploads').waitFor()
  await panel.getByRole('button', { name: 'Remove second.txt' }).waitFor()
  await page.context().close()
})

test('the widget loads its solver only when it gets a challenge', async () => {
  limit('site_visitors', 1, 1)
  const first = await startChat('No challenge')
  const second = await startChat('After a challenge')
  expect([first.hasSolver, second.hasSolver]).toEqual([false, true])
  for (const { page } of [first, second]) await page.context().close()
})

test('a full quota refuses uploads, and the admin page shows it', async () => {
  limit('site_visitors', 600, 100)
  const { panel, attach } = await startChat('Large files')
  await attach('large.bin', 2 << 20)
  await panel.getByRole('button', { name: 'Remove large.bin' }).waitFor()
  await writeInWidget(panel, 'Here it is')
  await setQuota(1)
  const used = async () => (await site.api<{ used_bytes: number | null }>('GET', 'storage')).used_bytes ?? 0
  await expect.poll(used, { timeout: 6 * WITHIN_MS }).toBeGreaterThan(1 << 20)
  await attach('more.txt')
  await panel.getByText('Storage is full').waitFor()
  const page = await site.logIn('/desk/admin/#retention')
  await page.getByText('Storage is full').waitFor()
})

test('a full quota makes chat unavailable, and keeps the unsent message', async () => {
  const page = await site.open('/')
  const panel = await openWidget(page)
  await panel.getByRole('button', { name: 'Send us a message' }).click()
  await writeInWidget(panel, 'Is anyone there?')
  await panel.getByText('Chat is unavailable right now. Try again later.').waitFor()
  await panel.getByRole('log').getByText('Is anyone there?').waitFor()
  await panel.getByText('Not sent yet').waitFor()

  await setQuota(1000)
  await page.reload()
  await (await openWidget(page)).getByText('Delivered').waitFor()
  expect(await panel.getByRole('log').getByText('Is anyone there?').count()).toBe(1)
  await expect.poll(() => panel.getByText('Chat is unavailable').count()).toBe(0)
})
