// Runs the samples of docs/guides/integrate.md, as one module, against a real node.
import { type ChildProcess, spawn } from 'node:child_process'
import { copyFileSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { afterAll, beforeAll, expect, test } from 'vitest'
import type { SiteSchema } from '../api/schemas.ts'
import { Chat } from '../protocol/chat.ts'
import { memoryStore } from '../protocol/store.ts'
import { TestAgent } from './agent.ts'
import { until } from './cluster.ts'
import { freePort } from './ports.ts'
import { SmtpServer } from './smtp.ts'
import { TestSite, WITHIN_MS } from './test-site.ts'

const DOCS = resolve(import.meta.dirname, '../../docs')
const GUIDE = readFileSync(join(DOCS, 'guides/integrate.md'), 'utf8')
/** A `missed` event is sent this long after the reply. */
const MISSED_AFTER_MS = 10_000

const site = new TestSite()
const smtp = new SmtpServer()
const folder = mkdtempSync(join(tmpdir(), 'everdesk-guide-'))
let samples: ChildProcess | undefined
let chat: Chat | undefined
let agent: TestAgent | undefined
let output = ''

beforeAll(async () => {
  await site.start(1, ['--webhook-allow', '127.0.0.1/32', ...(await smtp.start())])
})
afterAll(async () => {
  samples?.kill()
  chat?.stop()
  agent?.stop()
  await site.stop()
  smtp.stop()
  rmSync(folder, { recursive: true, force: true })
})

async function runSamples(): Promise<void> {
  await site.api('PUT', 'channel-accounts/support', { platform: 'email', fields: { address: 'help@shop.example' } })
  const scopes = /create a key with the scopes .*/.exec(GUIDE)?.[0].match(/[\w-]+:\w+/g)
  const { key } = await site.api<{ key: string }>('POST', 'keys', { name: 'guide', scopes })
  const { secret } = await site.api<{ secret: string }>('PUT', 'identity-keys/app')
  const port = await freePort()
  const blocks = Array.from(GUIDE.matchAll(/```js\n(.*?)```/gs), ([, code]) => code)
  writeFileSync(join(folder, 'samples.mjs'), blocks.join('\n'))
  copyFileSync(join(DOCS, 'images/en/appearance.png'), join(folder, 'photo.png'))
  const env = {
    EVERDESK_URL: site.base,
    EVERDESK_KEY: key,
    IDENTITY_SECRET: secret,
    WEBHOOK_URL: `http://127.0.0.1:${port}/`,
    PORT: String(port),
  }
  samples = spawn(process.execPath, ['samples.mjs'], { cwd: folder, env, stdio: ['ignore', 'pipe', 'inherit'] })
  samples.stdout?.on('data', part => {
    output += part
  })
}

const printed = (line: RegExp, within_ms = WITHIN_MS) => until(`${line} is printed`, within_ms, () => line.exec(output))

test("the guide's samples do its jobs", async () => {
  await runSamples()
  const [, token = ''] = await printed(/^Token: (.+)\n/m)
  expect(output).toContain('Found Mia\nCreated ticket #1\nThe test delivery got status 204\n')
  const { customers } = await site.api<{ customers: unknown[] }>('GET', 'customers?user=17')
  expect(customers).toMatchObject([{ phone: null, attributes: { last_order: '48213, shipped' } }])
  const { tickets } = await site.api<SiteSchema<'Tickets'>>('GET', 'tickets?user=17')
  const { events } = await site.api<SiteSchema<'HistoryView'>>('GET', `conversations/${tickets[0]?.session}/events`)
  expect(events[0]).toMatchObject({ from: { kind: 'visitor' }, attachments: [{ type: 'image/png' }] })

  chat = new Chat({ base: site.base, site: 'demo', store: memoryStore() })
  await Promise.all([chat.identify({ token }), chat.start()])
  chat.send('Where is my parcel?')
  await printed(/^Mia wrote in #2$/m)
  agent = new TestAgent([site.base], site.token)
  await expect.poll(() => agent?.texts).toContain('Where is my parcel?')
  await agent.post('events', { text: 'It ships today.' }, chat.state.visitor?.session)
  await printed(/^Push to 17: It ships today\. \(1 unread\)$/m, MISSED_AFTER_MS + WITHIN_MS)
})
