import { afterEach, expect, it, vi } from 'vitest'
import type { Site } from '../site/site.ts'
import { FakeApi } from '../testing/fake-api.ts'
import { newBot } from '../testing/fake-bots.ts'
import { OWN_QUESTIONS_MAX, replayOf } from './replay.ts'

const bot = newBot('shop', { llm: 'main' })

async function load(questions: string[]) {
  const api = new FakeApi()
  api.resources['bots/shop/questions'] = { questions, partial: false }
  vi.stubGlobal('fetch', api.fetch)
  const site = { api: { nodes: ['http://node/'], token: 'at_1' } } as unknown as Site
  const replay = replayOf(site, bot)
  await replay.load()
  return { api, site, replay }
}

afterEach(() => void vi.unstubAllGlobals())

it('keeps the results and ratings of each mode', async () => {
  const { api, site, replay } = await load(['Can I return it?', 'A person, please', 'It broke'])
  await replay.run()
  for (const attempt of replay.attempts.values()) replay.rate(attempt, attempt.result.handoff ? 'bad' : 'good')
  replay.setMode(false)
  expect(replay.pending).toHaveLength(3)
  replay.setMode(true)
  expect(replayOf(site, bot).totals).toEqual({ answered: 1, unsure: 1, handed_off: 1, failed: 0, good: 2, bad: 1 })
  expect(api.writeRequests[0]).toMatchObject({ path: 'bots/shop/test', body: { llm_decides: true } })
})

it('stops after the current question, and continues with the next', async () => {
  const { api, replay } = await load(['a', 'b', 'c'])
  const running = replay.run()
  replay.stop()
  await running
  expect(replay.pending).toEqual(['b', 'c'])
  await replay.run()
  expect(api.writeRequests).toHaveLength(3)
})

it('does not count LLM errors as results, and stops after three in a row', async () => {
  const { replay } = await load(['warranty 1', 'warranty 2', 'warranty 3', 'return'])
  await replay.run()
  expect(replay.state).toBe('llm_failing')
  expect(replay.totals).toMatchObject({ answered: 0, unsure: 0, failed: 3 })
  expect(replay.pending).toEqual(['return', 'warranty 1', 'warranty 2', 'warranty 3'])
})

it('can run again after a failed request', async () => {
  const { api, replay } = await load(['a'])
  api.writeErrors.bots = { status: 503, detail: 'no leader' }
  await expect(replay.run()).rejects.toThrow()
  expect([replay.state, replay.pending]).toEqual(['idle', ['a']])
})

it('adds own questions once, up to the limit', async () => {
  const { replay } = await load(['a'])
  expect(replay.add(' b \n\na\nb')).toBe('')
  expect(replay.questions).toEqual(['b', 'a'])
  const many = Array.from({ length: OWN_QUESTIONS_MAX }, (_, at) => `q${at}`)
  expect(replay.add(many.join('\n'))).toBe(many.at(-1))
})
