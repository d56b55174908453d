// An admin connects WeChat, and an agent talks to a visitor through it, on a real node.
import { afterAll, beforeAll, expect, test } from 'vitest'
import { replyField } from './desk.ts'
import { MockWechat } from './mock-wechat.ts'
import { SingleNode } from './single-node.ts'

const WINDOW_CLOSED = 45015

const node = new SingleNode()
const wechat = new MockWechat()
beforeAll(async () => {
  await node.start(1, ['--webhook-allow', '127.0.0.1/32'])
  node.front.servesDist = true
})
afterAll(async () => {
  wechat.stop()
  await node.stop()
})

test('a WeChat visitor gets replies until the quota is used, and a failed one is resent', async () => {
  const admin = await node.logIn('/desk/admin/#channels')
  await admin.getByRole('button', { name: 'Add channel' }).click()
  const sheet = admin.getByRole('dialog')
  await sheet.getByLabel('Name', { exact: true }).fill('shop')
  await sheet.getByLabel('App ID').fill('wx0123456789abcdef')
  await sheet.getByLabel('App secret').fill('0123456789abcdef0123456789abcdef')
  const tokenField = sheet.getByLabel('Token', { exact: true })
  const token = await tokenField.inputValue()
  await sheet.getByText('Advanced').click()
  await sheet.getByLabel('Base URL').fill(await wechat.start())
  await sheet.getByRole('button', { name: 'Save' }).click()
  await sheet.getByRole('button', { name: 'Test connection' }).click()
  await sheet.getByText('The connection works').waitFor()
  expect(await tokenField.inputValue()).toBe('')
  const callback = { token, url: await sheet.getByRole('figure', { name: 'Callback URL' }).locator('pre').innerText() }

  const agent = await node.logIn()
  await wechat.write(callback, 'Where is my tent?')
  await sheet.getByText('Last message:').waitFor()
  await agent.getByRole('option').filter({ hasText: 'WeChat' }).click()
  await agent.getByText('5 messages left').waitFor()
  const message = (text: string) => agent.locator('.said').filter({ hasText: text })
  const reply = async (text: string, state: RegExp) => {
    await replyField(agent).fill(text)
    await replyField(agent).press('Enter')
    await message(text).getByText(state).waitFor()
  }
  await reply('It left today', /^Sent/)
  await agent.getByText('4 messages left').waitFor()

  wechat.errcode = WINDOW_CLOSED
  await reply('It arrives on Friday', /^Not delivered/)
  await sheet.getByRole('link', { name: 'Open conversation' }).waitFor()
  wechat.errcode = 0
  await agent.getByRole('button', { name: 'Resend' }).click()
  await message('It arrives on Friday').getByText(/^Sent/).waitFor()
  await agent.getByText('3 messages left').waitFor()

  for (const text of ['Third', 'Fourth', 'Fifth']) await reply(text, /^Sent/)
  await agent.getByText('No messages left').waitFor()
  await wechat.write(callback, 'Thank you')
  await agent.getByText('5 messages left').waitFor()
  expect(wechat.received).toEqual(['It left today', 'It arrives on Friday', 'Third', 'Fourth', 'Fifth'])
})
