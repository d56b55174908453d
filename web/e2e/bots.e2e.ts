// A bot on three real nodes: it answers, hands off, learns from an agent, and survives the loss of its leader.
import { readFileSync } from 'node:fs'
import type { FrameLocator, Page } from 'playwright-core'
import { afterAll, beforeAll, expect, test } from 'vitest'
import type { InboxPage } from '../api/types.ts'
import type { SessionEvent } from '../protocol/frames.ts'
import { openView } from './browser.ts'
import { until } from './cluster.ts'
import { replyField } from './desk.ts'
import { MockLlm } from './mock-llm.ts'
import { openWidget, TestSite, writeInWidget } from './test-site.ts'

const SLOW_MS = 30_000
const BOT = { display_name: 'Tent helper', priority: 200, answer_s: 120 }
const ENTRIES = {
  Returns: {
    questions: ['How do I return an item?', 'Can I send this back?', 'I want to return my order'],
    answer: 'You can return anything within **30 days**. [Start a return](https://shop.example/returns).',
  },
  Shipping: {
    questions: ['How long does shipping take?', 'When will my parcel arrive?', 'What are your delivery times?'],
    answer: 'Parcels arrive in **3 days**.',
  },
  Waterproofing: { questions: [], answer: 'Our tents withstand heavy rain. Reseal the seams once a year.' },
}
const UNKNOWN = 'Do you rent out canoes?'
const AGENT_REPLY = 'Yes, canoes cost 40 euros a day.'
const ANSWER_START = '{"action": "answer", "sources": ["S1"], "upset": false, "text": "'

const site = new TestSite()
const llm = new MockLlm()
let llmUrl: string
let agent: Page
let first: FrameLocator

beforeAll(async () => {
  llmUrl = await llm.start()
  await site.start(3, ['--webhook-allow', '127.0.0.1/32'])
  site.proxy.servesDist = true
  // The demo site has entries with some of these names, which only its own bot uses.
  for (const [name, entry] of Object.entries(ENTRIES)) {
    await site.api('PUT', `knowledge/${name}`, { ...entry, bots: [], actions: [] })
  }
  await site.api('PUT', 'bots/tents', BOT)
  await untilBotAnswers('How do I return an item?', ENTRIES.Returns.answer)
  agent = await site.logIn()
})

afterAll(async () => {
  await site.stop()
  llm.stop()
})

/** Each node trains its own model in the background. */
async function untilBotAnswers(text: string, expected: string) {
  for (const { port } of site.cluster.nodes) {
    await until(`the bot answers "${text}"`, SLOW_MS, async () => {
      const response = await fetch(`http://127.0.0.1:${port}/v1/bots/tents/test`, {
        method: 'POST',
        headers: { 'Content-Type': 'application/json', Authorization: `Bearer ${site.token}` },
        body: JSON.stringify({ text }),
      })
      return response.ok && (await response.json()).answer === expected
    })
  }
}

async function visitorAsks(text: string): Promise<FrameLocator> {
  const widget = await openWidget(await site.open('/'))
  await widget.getByRole('button', { name: 'Send us a message' }).click()
  await writeInWidget(widget, text)
  return widget
}

/** A bot's complete answers. Agents' messages are Markdown too, and have the class `text`. */
const answers = (widget: FrameLocator) => widget.locator('.message:not(.is-streaming) .markdown:not(.text)')
const firstRow = () => agent.locator('.options .row:not(.done)').first()

async function newestBotSession(): Promise<string> {
  return until('a conversation is with the bot', SLOW_MS, async () => {
    const { lines } = await site.api<InboxPage>('GET', 'inbox?state=bot&sort=last&limit=1')
    return lines[0]?.session
  })
}

async function botMessages(session: string): Promise<(string | undefined)[]> {
  const { events } = await site.api<{ events: SessionEvent[] }>('GET', `conversations/${session}/events?limit=200`)
  return events.filter(({ kind, bot }) => kind === 'message' && bot).map(({ text }) => text)
}

async function reply(text: string) {
  await replyField(agent).fill(text)
  await replyField(agent).press('Enter')
}

async function resolve() {
  await agent.getByRole('button', { name: 'Resolve', exact: true }).click()
  await agent.getByRole('button', { name: 'Undo' }).waitFor()
}

test('a visitor gets an answer, and no agent is involved', async () => {
  first = await visitorAsks('How do I return an item?')
  await answers(first).locator('strong', { hasText: '30 days' }).waitFor()
  await expect
    .poll(() => first.getByRole('link', { name: 'Start a return' }).getAttribute('href'))
    .toBe('https://shop.example/returns')
  await first.getByRole('heading', { name: 'Tent helper' }).waitFor()
  expect(await first.locator('.queue').count()).toBe(0)

  await openView(agent, 'With bot')
  await firstRow().click()
  await agent.getByText('The bot Tent helper is answering.').waitFor()
  expect(await agent.locator('.note').count()).toBe(0)
  await expect.poll(() => site.api('GET', 'inbox/counts')).toMatchObject({ bot: 1, waiting: 0, open: 0 })
  const link = agent.getByRole('link', { name: 'Returns', exact: true })
  const [admin] = await Promise.all([agent.context().waitForEvent('page'), link.click()])
  await expect.poll(() => admin.getByRole('dialog').getByLabel('Title').inputValue()).toBe('Returns')
  await admin.close()
})

test('transcripts name the bot and render its Markdown', async () => {
  await first.getByRole('button', { name: 'More' }).click()
  const save = first.getByRole('menuitem', { name: 'Transcript', exact: true })
  const [download] = await Promise.all([save.page().waitForEvent('download'), save.click()])
  const transcript = readFileSync(await download.path(), 'utf8')
  expect(transcript).toContain('Tent helper')
  expect(transcript).toContain('<strong>30 days</strong>')
  expect(transcript).not.toContain('confidence')
})

test('an unknown question is handed off, and an agent answers it', async () => {
  await writeInWidget(first, UNKNOWN)
  await expect.poll(() => answers(first).count(), { timeout: SLOW_MS }).toBe(2)
  await writeInWidget(first, UNKNOWN)
  await first.getByText('joined the conversation').waitFor()
  await expect.poll(() => first.locator('.handoff').count()).toBe(0)

  const card = agent.locator('.handoff-card')
  await card.getByText("The bot couldn't find an answer").waitFor()
  await card.getByText(UNKNOWN).waitFor()
  await agent.getByRole('button', { name: 'Reply', exact: true }).click()
  await reply(AGENT_REPLY)
  await first.getByText(AGENT_REPLY).waitFor()
  await resolve()
  await first.getByText('How did we do?').waitFor()
})

test("an admin approves the agent's reply, and the next visitor gets it from the bot", async () => {
  await until(
    'the question is up for review',
    SLOW_MS,
    async () => (await site.api<{ groups: object[] }>('GET', 'reviews')).groups[0],
  )
  const admin = await agent.context().newPage()
  await admin.goto(`${site.base}admin/#bots/review`)
  await admin.getByRole('heading', { name: UNKNOWN }).waitFor()
  await admin.getByRole('button', { name: 'Create entry' }).click()
  await admin.getByRole('dialog').getByRole('button', { name: 'Save' }).click()
  await admin.getByText('Nothing to review').waitFor()
  await admin.close()

  await untilBotAnswers(UNKNOWN, AGENT_REPLY)
  const next = await visitorAsks('do you rent canoes')
  await answers(next).getByText(AGENT_REPLY).waitFor()
})

test('"Talk to a person" leads to the queue, and a suggested reply answers the visitor', async () => {
  await site.api('PUT', 'me/seat', { state: 'busy' })
  // The node caches the site's status for a few seconds.
  await expect.poll(() => site.api('GET', 'sites/demo/widget')).toMatchObject({ available: false })
  const widget = await visitorAsks('When will my parcel arrive?')
  await answers(widget).waitFor()
  await widget.getByRole('button', { name: 'Talk to a person' }).click()
  await widget.getByText("We're away right now").waitFor()

  await openView(agent, 'Queue')
  await firstRow().click()
  await agent.getByText('The visitor asked for a person').waitFor()
  await agent.getByRole('button', { name: 'Assign to me' }).click()
  await writeInWidget(widget, 'Can I send this back?')
  await agent.getByRole('option', { name: /^Returns/, selected: true }).waitFor()
  await replyField(agent).press('Tab')
  await replyField(agent).press('Enter')
  await widget.locator('.markdown.text').getByRole('link', { name: 'Start a return' }).waitFor()
  await expect.poll(() => answers(widget).count()).toBe(1)
  await resolve()
})

test('an agent takes over during a streamed answer, and the bot stays silent', async () => {
  await site.api('PUT', 'connectors/mock', { kind: 'llm', format: 'openai', url: llmUrl, model: 'mock', assist: true })
  await site.api('PUT', 'bots/tents', { ...BOT, llm: 'mock' })
  const widget = await visitorAsks('Will heavy rain get through the seams?')
  const call = await llm.nextCall()
  call.write(`${ANSWER_START}Our tents withstand `)
  await widget.locator('.is-streaming').getByText('Our tents').waitFor()
  const session = await newestBotSession()

  // Reloading also makes the console notice that assist is on.
  await agent.goto(`${site.base}console/#bot/${session}`)
  await agent.reload()
  await agent.getByRole('button', { name: 'Take over' }).click()
  await widget.getByText('joined the conversation').waitFor()
  call.end('heavy rain."}')
  await reply('Fern here.')
  await widget.getByText('Fern here.').waitFor()
  await expect.poll(() => widget.locator('.markdown:not(.text)').count()).toBe(0)
  expect(await botMessages(session)).toEqual([])
})

test('assist drafts, translates and summarizes, and only the summary reads notes', async () => {
  await agent.getByRole('button', { name: 'Note', exact: true }).click()
  await agent.locator('.composer textarea').fill('Batch 7 is faulty')
  await agent.keyboard.press('Enter')
  await agent.locator('.note-text', { hasText: 'Batch 7' }).waitFor()
  await agent.getByRole('button', { name: 'Reply', exact: true }).click()

  await agent.getByRole('button', { name: 'Assist' }).click()
  await agent.getByRole('menuitem', { name: 'Draft a reply' }).click()
  const draft = await llm.nextCall()
  expect(draft.prompt).not.toContain('Batch 7')
  draft.write('{"sources": ["S1"], "text": "Reseal the seams ')
  await agent.locator('.assist-text', { hasText: 'Reseal the' }).waitFor()
  draft.end('once a year."}')
  await expect.poll(() => replyField(agent).inputValue()).toBe('Reseal the seams once a year.')
  await agent.locator('.replacement').getByRole('link').waitFor()

  await agent.locator('.message.they').getByRole('button', { name: 'Message actions' }).press('Enter')
  await agent.getByRole('menuitem', { name: 'Translate' }).click()
  ;(await llm.nextCall()).end('Does it leak?')
  await agent.locator('.translation').getByText('Does it leak?').waitFor()

  await agent.getByRole('button', { name: 'Transfer' }).click()
  const summary = await llm.nextCall()
  expect(summary.prompt).toContain('Batch 7')
  summary.end('The visitor asks about rain.')
  const note = agent.getByRole('textbox', { name: 'Add a note for the next agent' })
  await expect.poll(() => note.inputValue()).toBe('The visitor asks about rain.')
  await agent.getByRole('option', { name: 'Return to queue' }).click()
  await agent.locator('.note-text', { hasText: 'The visitor asks about rain.' }).waitFor()
})

test('a streamed answer arrives exactly once when its leader is killed', async () => {
  const widget = await visitorAsks('How often should the seams be resealed?')
  ;(await llm.nextCall()).write(`${ANSWER_START}The first leader was about to `)
  await widget.locator('.is-streaming').getByText('The first leader').waitFor()
  const session = await newestBotSession()
  site.cluster.killLeaderOf(session)

  const second = await llm.nextCall()
  second.write(`${ANSWER_START}Reseal them `)
  second.end('**once a year**."}')
  await answers(widget).waitFor({ timeout: SLOW_MS })
  await writeInWidget(widget, 'When will my parcel arrive?')
  await answers(widget).getByText('3 days').waitFor({ timeout: SLOW_MS })
  await expect
    .poll(() => widget.locator('.markdown').allTextContents())
    .toEqual(['Reseal them once a year.', 'Parcels arrive in 3 days.'])
  await expect.poll(() => botMessages(session)).toEqual(['Reseal them **once a year**.', ENTRIES.Shipping.answer])
})
