// Several users open their chat links in one web view.
import { createHmac, randomUUID } from 'node:crypto'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { removeDemoBot } from './demo-bot.ts'
import { TestSite } from './test-site.ts'

const site = new TestSite()
let secret: string

beforeAll(async () => {
  await site.start()
  await removeDemoBot(site.base, site.token)
  secret = (await site.api<{ secret: string }>('PUT', 'identity-keys/app')).secret
})
afterAll(() => site.stop())

function linkOf(sub: string, { expiresInS = 600, locale = 'en' } = {}): string {
  const claims = { sub, aud: 'demo', jti: randomUUID(), exp: Math.floor(Date.now() / 1000) + expiresInS }
  const signed = [{ alg: 'HS256' }, claims]
    .map(part => Buffer.from(JSON.stringify(part)).toString('base64url'))
    .join('.')
  const signature = createHmac('sha256', secret).update(signed).digest('base64url')
  return `${site.base}widget/?site=demo&locale=${locale}#token=${signed}.${signature}`
}

test('a chat link serves only its own user, or says that it has expired', async () => {
  const page = await site.open('/')
  const field = page.getByRole('textbox', { name: 'Write a message' })
  const start = page.getByRole('button', { name: 'Send us a message' })
  const expectSentAs = async (user: string | undefined, text: string) => {
    await field.fill(text)
    await field.press('Enter')
    const search = async () => (await site.api<{ hits: { session: string }[] }>('GET', `search?q=${text}`)).hits
    await expect.poll(search).toHaveLength(1)
    const [hit] = await search()
    const { identity } = await site.api<{ identity?: { user: string } }>('GET', `conversations/${hit?.session}`)
    expect(identity?.user).toBe(user)
  }
  const expectExpired = async (text = 'This chat link has expired') => {
    await page.getByRole('alert').getByText(text).waitFor()
    expect(await page.getByRole('button').or(page.getByRole('textbox')).count()).toBe(0)
  }

  const ann = linkOf('ann')
  await page.goto(ann)
  await start.click()
  await expectSentAs('ann', 'apples')
  await page.goto(ann)
  await field.fill('A draft')

  await page.goto(linkOf('bob'))
  await start.click()
  expect(await field.inputValue()).toBe('')
  await expectSentAs('bob', 'bananas')
  expect(await page.getByText('apples').count()).toBe(0)

  await page.goBack()
  await expectExpired()
  await page.goForward()
  await page.getByRole('log').getByText('bananas').waitFor()

  // A node rejects a used token only after a minute.
  await page.route('**/visitors', route => route.fulfill({ status: 401, json: {} }))
  await page.reload()
  await page.getByRole('log').getByText('bananas').waitFor()
  await expectSentAs('bob', 'berries')
  await page.unroute('**/visitors')

  await page.goto(`${site.base}widget/?site=demo&locale=en`)
  await start.click()
  await expectSentAs(undefined, 'cherries')
  await page.goBack()
  await expectExpired()

  await page.goto(linkOf('ann', { expiresInS: -3600, locale: 'zh-CN' }))
  await expectExpired('聊天链接已过期或无效')
})
