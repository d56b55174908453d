import { expect, it } from 'vitest'
import { adminBotsEn } from '../../ui/words/admin-bots-en.ts'
import { adminBotsZhCN } from '../../ui/words/admin-bots-zh-CN.ts'
import { adminEn } from '../../ui/words/admin-en.ts'
import { adminSystemsEn } from '../../ui/words/admin-systems-en.ts'
import { consoleEn } from '../../ui/words/console-en.ts'
import { en } from '../../ui/words/en.ts'
import { sharedEn } from '../../ui/words/shared-en.ts'
import type { Word } from '../../ui/words.ts'

const keys = Object.keys(adminBotsEn) as (keyof typeof adminBotsEn)[]
const placeholders = (word: Word) => (typeof word === 'string' ? word : word.other).match(/\{\w+\}/g)?.sort()

it('uses the same placeholders in both languages', () => {
  for (const key of keys) expect(placeholders(adminBotsZhCN[key]), key).toEqual(placeholders(adminBotsEn[key]))
})

it("does not override another page's texts", () => {
  const others = { ...en, ...consoleEn, ...adminEn, ...adminSystemsEn, ...sharedEn }
  expect(keys.filter(key => key in others)).toEqual([])
})
