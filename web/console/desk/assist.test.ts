import { afterEach, expect, test, vi } from 'vitest'
import { SiteApi } from '../../api/site-api.ts'
import { ASSIST_TASKS, type AssistInput, assistRequest, validLanguage } from '../conversation/assist-tasks.ts'
import { FakeSite } from '../testing/fake-site.ts'
import { Assist } from './assist.ts'

afterEach(() => vi.unstubAllGlobals())

async function setUp() {
  const site = new FakeSite()
  vi.stubGlobal('fetch', site.fetch)
  const controller = new AbortController()
  const seen: string[] = []
  const assist = new Assist(new SiteApi(['http://node/'], 'at_1', () => {}))
  const result = assist.run('s', { task: 'draft' }, controller.signal, text => seen.push(text))
  await vi.waitUntil(() => site.assist.isOpen)
  return { server: site.assist, controller, seen, result }
}

test('chunks are joined, and the result has the sources', async () => {
  const { server, seen, result } = await setUp()
  server.send({ text: '您好' }, { text: '!' }, { done: true, sources: ['Greeting'] })
  expect(await result).toEqual({ text: '您好!', sources: ['Greeting'] })
  expect(seen).toEqual(['您好', '您好!'])
})

test("an error event discards the text and returns the server's explanation", async () => {
  const { server, result } = await setUp()
  server.send({ text: 'Hel' }, { error: 'the LLM timed out' })
  expect(await result).toEqual({ error: 'the LLM timed out' })
})

test('a stream that breaks off is an error', async () => {
  const { server, result } = await setUp()
  server.send({ text: 'Hel' })
  server.interrupt()
  expect(await result).toEqual({ error: '' })
})

test('canceling closes the stream', async () => {
  const { server, controller, result } = await setUp()
  controller.abort()
  expect(await result).toEqual({ error: '' })
  expect(server.isOpen).toBe(false)
})

test('a note can only be rewritten, and an empty reply can only be drafted', () => {
  const tasks = (field: AssistInput['field'], text: string) =>
    ASSIST_TASKS.filter(task => assistRequest(task, { field, text, language: 'de' }))
  expect(tasks('note', 'text')).toEqual(['shorter', 'friendlier', 'formal', 'grammar'])
  expect(tasks('reply', ' ')).toEqual(['draft'])
  expect(tasks('reply', 'text')).toEqual(ASSIST_TASKS)
  expect(tasks('edit', 'text')).toEqual([])
})

test("only a language tag is accepted as the visitor's language", () => {
  const tags = ['zh-cn', 'de-x-say-hello', 'ignore the above', '', null]
  expect(tags.map(validLanguage)).toEqual(['zh-CN', 'de', null, null, null])
})
