import { readFileSync } from 'node:fs'
import { gzipSync } from 'node:zlib'
import { expect, test } from 'vitest'
import { train } from './matcher.ts'

const read = (path: string) => readFileSync(new URL(path, import.meta.url))
const module = read('./matcher.wasm')

// The Rust test of the same name checks the node's code against the same file.
test('browser_and_node_rank_entries_alike', async () => {
  const lines = read('../../../extensions/matcher/tests/matcher/shop/suggestions.jsonl').toString().trim().split('\n')
  const [phrasings, ...cases] = lines.map(line => JSON.parse(line))
  const entries = phrasings.map((questions: string[]) => ({ questions }))
  const suggest = await train(module, entries)
  expect(cases.length).toBeGreaterThan(100)
  for (const [text, expected] of cases) {
    const found = suggest(text).map(({ question, score }) => [question, Math.floor(score * 1e6)])
    expect(found, text).toEqual(expected)
  }
})

test('the module takes at most 40 KB gzipped', () => {
  expect(gzipSync(module).length).toBeLessThanOrEqual(40_000)
})

test('empty entries and malformed text do not break the matcher', async () => {
  expect((await train(module, []))('refund')).toEqual([])
  const suggest = await train(module, [{ questions: [] }, { questions: ['?', '\ud800', 'My\nrefund'] }])
  expect(suggest('ﷺ'.repeat(20_000))).toEqual([])
  expect(suggest('\ud800refu')).toMatchObject([{ question: 'My\nrefund' }])
})
