// Translation. `languages.ts` loads the widget's languages; the pages for staff are in English and Chinese.
import { createCache } from './cache.ts'
import type { en } from './words/en.ts'

/** A text with `{places}`; with plural forms where a number `n` is said. */
export type Word = string | ({ readonly other: string } & { readonly [form in Intl.LDMLPluralRule]?: string })
export type Key = keyof typeof en
/** Every word of the widget: a language in which one is missing does not compile. */
export type Words = { readonly [key in Key]: Word }

/** A language of the pages for staff. */
export type Language = 'en' | 'zh-CN'

const RIGHT_TO_LEFT = /^(ar|ckb|dv|fa|he|ps|sd|ug|ur|yi)\b/i

export const resolveLanguage = (locale: string): Language => (/^zh\b/i.test(locale) ? 'zh-CN' : 'en')

/** Says things in one language. */
export interface Translator<Known extends string = Key> {
  (key: Known, places?: Readonly<Record<string, string | number>>): string
  /** Of the words, for `lang`. */
  readonly language: string
  /** For dates and numbers: the reader's region, where it fits the words. */
  readonly locale: string
  readonly direction: 'ltr' | 'rtl'
}

export function createTranslator<Known extends string>(
  words: Readonly<Record<Known, Word>>,
  language: string,
  locale = language,
): Translator<Known> {
  const plural = createCache(() => new Intl.PluralRules(locale))
  const figure = createCache(() => new Intl.NumberFormat(locale))
  const say = (key: Known, places: Readonly<Record<string, string | number>> = {}) => {
    const word = words[key]
    const text = typeof word === 'string' ? word : (word[plural().select(Number(places.n))] ?? word.other)
    return text.replace(/\{(\w+)\}/g, (hole, name) => {
      const value = places[name]
      return typeof value === 'number' ? figure().format(value) : (value ?? hole)
    })
  }
  return Object.assign(say, { language, locale, direction: directionOf(language) })
}

/** The reader's region, where it fits the words. */
export const localeOf = (locale: string, language: string) => (isSameLanguage(locale, language) ? locale : language)

const directionOf = (language: string): Translator['direction'] => (RIGHT_TO_LEFT.test(language) ? 'rtl' : 'ltr')

function isSameLanguage(locale: string, language: string): boolean {
  try {
    return new Intl.Locale(locale).language === new Intl.Locale(language).language
  } catch {
    return false
  }
}
