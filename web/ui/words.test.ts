import { describe, expect, it } from 'vitest'
import { adminEn } from './words/admin-en.ts'
import { adminSystemsEn } from './words/admin-systems-en.ts'
import { adminSystemsZhCN } from './words/admin-systems-zh-CN.ts'
import { adminZhCN } from './words/admin-zh-CN.ts'
import { consoleEn } from './words/console-en.ts'
import { consoleZhCN } from './words/console-zh-CN.ts'
import { en } from './words/en.ts'
import { signInEn } from './words/sign-in-en.ts'
import { signInZhCN } from './words/sign-in-zh-CN.ts'
import { zhCN } from './words/zh-CN.ts'
import { createTranslator, resolveLanguage, type Word } from './words.ts'

const places = (word: Word) => {
  const text = typeof word === 'string' ? word : word.other
  return [...text.matchAll(/\{\w+\}/g)].map(match => match[0]).sort()
}

it('says the same places in every language', () => {
  const [english, chinese]: Record<string, Word>[] = [
    { ...en, ...consoleEn, ...adminEn, ...adminSystemsEn, ...signInEn },
    { ...zhCN, ...consoleZhCN, ...adminZhCN, ...adminSystemsZhCN, ...signInZhCN },
  ]
  for (const [key, word] of Object.entries(english ?? {}))
    expect(places(chinese?.[key] ?? ''), key).toEqual(places(word))
})

it('means one thing by a key', () => {
  const keys = [en, consoleEn, adminEn, adminSystemsEn, signInEn].flatMap(words => Object.keys(words))
  expect(keys.filter((key, at) => keys.indexOf(key) !== at)).toEqual([])
})

it('picks the language of the reader, or English', () => {
  expect(['zh-CN', 'zh-TW', 'ZH', 'en-GB', 'fr', '', 'x'].map(resolveLanguage)).toEqual([
    'zh-CN',
    'zh-CN',
    'zh-CN',
    'en',
    'en',
    'en',
    'en',
  ])
})

describe('speaker', () => {
  it('puts numbers and names in, whatever they hold', () => {
    const say = createTranslator(en, 'en')
    expect(say('home.pace', { n: 1 })).toBe('Usually replies in about a minute')
    expect(say('home.pace', { n: 1200 })).toBe('Usually replies in about 1,200 minutes')
    expect(say('talk.typing', { name: '$& {n} <b>' })).toBe('$& {n} <b> is typing')
  })
})
