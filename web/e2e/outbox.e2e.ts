// Tests the outbox against real nodes that are killed in turn, while a visitor writes and reloads the page.
import { afterAll, beforeAll, expect, test } from 'vitest'
import { Chat, type MessageItem } from '../protocol/chat.ts'
import { memoryStore } from '../protocol/store.ts'
import { TestAgent } from './agent.ts'
import { Cluster, until } from './cluster.ts'

const ROUNDS = 6
const MESSAGES_PER_ROUND = 40

let cluster: Cluster
let agent: TestAgent

beforeAll(async () => {
  cluster = await Cluster.start()
  agent = new TestAgent(bases(), await cluster.agent('ben'))
})

afterAll(async () => {
  agent?.stop()
  await cluster?.stop()
})

const bases = () => cluster.nodes.map(({ port }) => `http://127.0.0.1:${port}/`)
const pause = (ms: number) => new Promise(resolve => setTimeout(resolve, ms))

test('no message is lost, duplicated or reordered while nodes are killed', async () => {
  const store = memoryStore()
  const [base = '', ...nodes] = bases()
  const open = async () => {
    const chat = new Chat({ base, nodes, site: 'demo', store })
    await chat.start()
    return chat
  }
  const sent: string[] = []
  let chat = await open()
  for (let round = 0; round < ROUNDS; round++) {
    const victim = cluster.nodes[round % cluster.nodes.length]
    if (!victim) throw new Error('no node')
    let restarted: Promise<void> | undefined
    for (let i = 0; i < MESSAGES_PER_ROUND; i++) {
      const text = `${round}.${i}`
      sent.push(text)
      expect(chat.send(text)).not.toBeNull()
      if (i === 10) cluster.kill(victim)
      if (i === 20) {
        chat.stop()
        chat = await open()
      }
      if (i === 30) restarted = cluster.run(victim)
      await pause(25)
    }
    await restarted
  }
  const messages = () => chat.state.items.filter((item): item is MessageItem => item.kind === 'message')
  await until('everything is delivered', 60_000, () => messages().every(({ delivery }) => delivery === 'delivered'))
  await until('the agent has the last one', 30_000, () => agent.texts.includes(sent.at(-1) ?? ''))
  expect(agent.texts).toEqual(sent)
  while (chat.state.hasEarlier) await chat.loadEarlier()
  expect(messages().map(({ text }) => text)).toEqual(sent)
  chat.stop()
})
