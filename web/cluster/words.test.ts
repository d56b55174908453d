import { expect, it } from 'vitest'
import { clusterEn } from '../ui/words/cluster-en.ts'
import { clusterZhCN } from '../ui/words/cluster-zh-CN.ts'
import { en } from '../ui/words/en.ts'
import type { Word } from '../ui/words.ts'

const placeholders = (word: Word) =>
  [...new Set((typeof word === 'string' ? word : word.other).match(/\{\w+\}|`[^`]+`/g))].sort()

it('cluster texts use the same placeholders in both languages', () => {
  for (const [key, word] of Object.entries(clusterEn))
    expect(placeholders(clusterZhCN[key as keyof typeof clusterEn]), key).toEqual(placeholders(word))
})

it('cluster texts do not override any widget text', () => {
  expect(Object.keys(clusterEn).filter(key => key in en)).toEqual([])
})
