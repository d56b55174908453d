// A supervisor replays visitors' questions against a bot, rates the answers, and lets the LLM decide.

import { afterAll, beforeAll, expect, test } from 'vitest'
import { removeDemoBot } from './demo-bot.ts'
import { startConversation, TestSite, writeInWidget } from './test-site.ts'

const QUESTION = 'How do I return a tent?'
const site = new TestSite()

beforeAll(async () => {
  await site.start()
  await removeDemoBot(site.base, site.token)
})
afterAll(() => site.stop())

test('a supervisor replays a question, rates the answer and turns on "LLM decides"', async () => {
  await writeInWidget(await startConversation(await site.open('/')), QUESTION)
  await site.api('PUT', 'knowledge/Returns', { questions: [QUESTION], answer: 'Returns are **free**.' })
  // An LLM that is turned off is never called.
  await site.api('PUT', 'connectors/main', { on: false, url: 'https://llm.example/v1', model: 'small' })
  await site.api('PUT', 'bots/shop', { on: false, llm: 'main' })
  await expect
    .poll(() => site.api<object>('GET', 'bots/shop/questions'))
    .toMatchObject({
      questions: expect.arrayContaining([QUESTION]),
    })
  await site.cluster.agent('sue', 'supervisor')
  const page = await site.logIn('/desk/admin/#bots', 'sue')
  const click = (name: string) => page.getByRole('button', { name, exact: true }).click()
  const sheet = page.getByRole('dialog')
  const row = sheet.getByRole('listitem').filter({ hasText: QUESTION }).first()

  await click('Replay questions')
  await click('Run')
  await row.getByText('its LLM is turned off').waitFor()
  expect(await row.getByRole('button').count()).toBe(0)
  await sheet.getByRole('button', { name: 'Run', exact: true }).waitFor()
  await click('Turn on for visitors')
  await sheet.getByText('“LLM decides” is on for visitors.').waitFor()

  await sheet.getByRole('switch', { name: 'LLM decides' }).click()
  await click('Run')
  await row.locator('strong', { hasText: 'free' }).waitFor()
  await row.getByRole('button', { name: 'Good' }).click()
  await page.keyboard.press('Escape')
  await sheet.waitFor({ state: 'detached' })
  await click('Replay questions')
  await row.getByRole('button', { name: 'Good', pressed: true }).waitFor()
})
