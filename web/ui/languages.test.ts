import { expect, it } from 'vitest'
import { loadTranslator, loadWords, WIDGET_LANGUAGES } from './languages.ts'
import { localized } from './locale.ts'
import { en } from './words/en.ts'
import type { Key, Word } from './words.ts'

const placeholders = (text: string) => (text.match(/\{\w+\}/g) ?? []).sort()
const general = (word: Word) => (typeof word === 'string' ? word : word.other)

it.each(WIDGET_LANGUAGES)('%s has the keys and placeholders of English, and its plural forms', async language => {
  const words = await loadWords(language)
  expect(Object.keys(words)).toEqual(Object.keys(en))
  const rules = new Intl.PluralRules(language)
  const countsByForm = new Map<string, number>()
  for (let n = 1; n <= 200; n++) countsByForm.set(rules.select(n), (countsByForm.get(rules.select(n)) ?? 0) + 1)
  for (const [key, word] of Object.entries(words)) {
    const expected = placeholders(general(en[key as Key]))
    expect(placeholders(general(word)), key).toEqual(expected)
    if (typeof word === 'string') continue
    expect(Object.keys(word), key).toEqual(expect.arrayContaining([...countsByForm.keys()]))
    // A plural form may omit `{n}` only if it covers a single number. Russian also uses `one` for 21.
    for (const [form, text] of Object.entries(word))
      if (countsByForm.get(form) !== 1) expect(placeholders(text), `${key}.${form}`).toEqual(expected)
  }
})

it.each([
  ['zh-TW', ['zh-TW', 'zh-HK', 'zh-MO', 'zh-Hant', 'zh-Hant-CN', 'zh_tw']],
  ['zh-CN', ['zh', 'ZH', 'zh-SG', 'zh-Hans', 'zh-Hans-HK']],
  ['pt', ['pt', 'pt-BR', 'pt_PT']],
  ['es', ['es-419']],
  ['ar', ['ar-EG']],
  ['en', ['en-GB', 'it', 'kok', '', 'not a locale']],
])('%s is chosen for %j', async (language, locales) => {
  for (const locale of locales) expect((await loadTranslator(locale)).language, locale).toBe(language)
})

it("formats dates and numbers for the reader's region if the language matches", async () => {
  const locales = await Promise.all(['en-GB', 'fr-CA', 'it-CH', 'pt_BR'].map(loadTranslator))
  expect(locales.map(({ locale }) => locale)).toEqual(['en-GB', 'fr-CA', 'en', 'pt'])
})

it('picks plural forms and the direction by language', async () => {
  const [russian, arabic] = await Promise.all([loadTranslator('ru'), loadTranslator('ar')])
  expect([21, 3, 11].map(n => russian('home.unread', { n }))).toEqual([
    '21 новое сообщение',
    '3 новых сообщения',
    '11 новых сообщений',
  ])
  expect(arabic('home.unread', { n: 2 })).toBe('رسالتان جديدتان')
  expect([russian.direction, arabic.direction]).toEqual(['ltr', 'rtl'])
})

it("picks a site's greeting by script, language, English, then any", () => {
  const greeting = { 'zh-CN': '简体', 'zh-Hant': '繁體', 'it-IT': 'Ciao', en: 'Hi' }
  expect(['zh-HK', 'zh', 'it', 'fr'].map(locale => localized(greeting, locale))).toEqual(['繁體', '简体', 'Ciao', 'Hi'])
  expect(localized({ 'zh-CN': '简体', en: 'Hi' }, 'zh-TW')).toBe('简体')
  expect([localized({ de: 'Hallo' }, 'fr'), localized(undefined, 'fr')]).toEqual(['Hallo', undefined])
})
