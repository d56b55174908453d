// Tests visitors who write anonymously and are identified later.
import { createHmac } from 'node:crypto'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { Chat, type MessageItem } from '../protocol/chat.ts'
import { memoryStore } from '../protocol/store.ts'
import { TestAgent } from './agent.ts'
import { Cluster, SHARDED, until } from './cluster.ts'

let cluster: Cluster
let agent: TestAgent
let base: string
let secret: Buffer
let token: string

beforeAll(async () => {
  cluster = await Cluster.start(1, SHARDED)
  base = `http://127.0.0.1:${cluster.nodes[0]?.port}/`
  token = await cluster.agent('eve', 'owner')
  agent = new TestAgent([base], token)
  const response = await fetch(`${base}v1/identity-keys/page`, {
    method: 'PUT',
    headers: { Authorization: `Bearer ${token}` },
  })
  secret = Buffer.from(((await response.json()) as { secret: string }).secret, 'base64url')
})

afterAll(async () => {
  agent?.stop()
  await cluster?.stop()
})

async function open(store = memoryStore()): Promise<Chat> {
  const chat = new Chat({ base, site: 'demo', store })
  await chat.start()
  return chat
}

const texts = (chat: Chat) =>
  chat.state.items.filter((item): item is MessageItem => item.kind === 'message').map(({ text }) => text)

test('a conversation continues on every device after identify', async () => {
  const identity = { hmac: { user: 'u17', hash: createHmac('sha256', secret).update('u17').digest('hex') } }
  const phone = await open()
  phone.send('Where is my order?')
  await until('the agent has the first message', 10_000, () => agent.texts.includes('Where is my order?'))
  await phone.identify(identity)
  phone.send('It is me, by the way')
  await until('the agent has the second message', 10_000, () => agent.texts.includes('It is me, by the way'))
  await expect.poll(() => texts(phone)).toEqual(['Where is my order?', 'It is me, by the way'])
  const laptop = await open()
  await laptop.identify(identity)
  await until('the laptop has the conversation', 10_000, () => texts(laptop).length === 2)
  expect(texts(laptop)).toEqual(texts(phone))
  expect(laptop.state.visitor).toEqual(phone.state.visitor)
  await agent.post('close', {})
  await until('the phone can rate the conversation', 10_000, () => phone.state.canRate)
  phone.rate(5, 'quick')
  await until('the laptop has the rating', 10_000, () => laptop.state.conversation?.rating?.score === 5)
  await expect(laptop.identify({ hmac: { user: 'u18', hash: '00' } })).rejects.toThrow('401')
  phone.stop()
  laptop.stop()
})

const identityOf = (user: string) => ({ hmac: { user, hash: createHmac('sha256', secret).update(user).digest('hex') } })

test.each(['same', 'next'])('a reply stays unread after a sign-in on the %s page', async page => {
  const store = memoryStore()
  let chat = await open(store)
  chat.send(`Question ${page}`)
  await until('the agent has the question', 10_000, () => agent.texts.includes(`Question ${page}`))
  const path = `${base}v1/conversations/${chat.state.visitor?.session}`
  const headers = { Authorization: `Bearer ${token}`, 'Content-Type': 'application/json' }
  await fetch(`${path}/events`, { method: 'POST', headers, body: JSON.stringify({ text: 'Answer' }) })
  await expect.poll(() => chat.state.unread).toBe(1)
  if (page === 'next') {
    chat.stop()
    chat = await open(store)
  }
  const anonymous = path.split('/').at(-1)
  await chat.identify(identityOf(page))
  await expect.poll(() => chat.state.visitor?.session).not.toBe(anonymous)
  await expect.poll(() => [texts(chat), chat.state.unread]).toEqual([[`Question ${page}`, 'Answer'], 1])
  chat.read()
  await expect.poll(() => chat.state.unread).toBe(0)
  await fetch(`${base}v1/conversations/${chat.state.visitor?.session}/close`, { method: 'POST', headers, body: '{}' })
  chat.stop()
})

/** Sends a message, and returns the facts that the node has for its sender. */
async function factsAfterMessage(chat: Chat): Promise<Record<string, string>> {
  const key = chat.send('Hello')
  await until('the message is delivered', 10_000, () => chat.state.items.find(item => item.key === key)?.seq)
  const headers = { Authorization: `Bearer ${token}` }
  const response = await fetch(`${base}v1/conversations/${chat.state.visitor?.session}`, { headers })
  const { facts } = (await response.json()) as { facts: { name: string; value: string }[] }
  return Object.fromEntries(facts.map(({ name, value }) => [name, value]))
}

test("another user does not inherit the previous visitor's facts", async () => {
  const store = memoryStore()
  const chat = await open(store)
  await chat.identify(identityOf('ann'))
  chat.about({ email: 'ann@shop.example', language: 'en' })
  expect(await factsAfterMessage(chat)).toMatchObject({ email: 'ann@shop.example' })
  const switching = chat.identify(identityOf('bob'))
  chat.about({ plan: 'pro' })
  await switching
  expect(await factsAfterMessage(chat)).toEqual({ language: 'en', plan: 'pro' })
  chat.stop()

  const nextPage = await open(store)
  nextPage.about({ order: '17' })
  await nextPage.identify(identityOf('cat'))
  expect(await factsAfterMessage(nextPage)).toEqual({ language: 'en', order: '17' })
  nextPage.stop()
})

test("a user keeps the page's facts, but not an address that was typed before they signed in", async () => {
  const chat = await open()
  chat.about({ email: 'mia@home.example' }, true)
  await factsAfterMessage(chat)
  const signingIn = chat.identify(identityOf('ben'))
  chat.about({ plan: 'pro' })
  await signingIn
  expect(await factsAfterMessage(chat)).toEqual({ plan: 'pro' })
  chat.stop()
})

test('a logout in one tab removes the facts from all tabs', async () => {
  const store = memoryStore()
  const first = await open(store)
  first.about({ email: 'dan@shop.example' })
  await factsAfterMessage(first)
  const second = await open(store)
  await until('the second tab is online', 10_000, () => second.state.connection === 'online')
  await first.logout()
  await until('the second tab is logged out', 20_000, () => second.state.visitor === null)
  for (const tab of [second, first]) {
    expect(await factsAfterMessage(tab)).toEqual({})
    tab.stop()
  }
})
