// One language at a time: `words/` has a file for each, and only the reader's is loaded. A new language is a new file
// there and a line in `loaders`.
import { createCache } from './cache.ts'
import type { en } from './words/en.ts'

/** A text with `{places}`; with plural forms where a number `n` is said. */
export type Word = string | ({ readonly other: string } & { readonly [form in Intl.LDMLPluralRule]?: string })
export type Key = keyof typeof en
/** Every word of the widget: a language in which one is missing does not compile. */
export type Words = { readonly [key in Key]: Word }

const loaders = {
  en: () => import('./words/en.ts').then(file => file.en),
  'zh-CN': () => import('./words/zh-CN.ts').then(file => file.zhCN),
} satisfies Record<string, () => Promise<Words>>
export type Language = keyof typeof loaders

const RIGHT_TO_LEFT = /^(ar|ckb|dv|fa|he|ps|sd|ug|ur|yi)\b/i

/** The language that is spoken to a reader of `locale`: the same, another region's, or English. */
export function resolveLanguage(locale: string): Language {
  const known = Object.keys(loaders) as Language[]
  const base = (tag: string) => tag.toLowerCase().split('-')[0]
  return (
    known.find(tag => tag.toLowerCase() === locale.toLowerCase()) ??
    known.find(tag => base(tag) === base(locale)) ??
    'en'
  )
}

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

/** Loads the words for a reader. */
export async function loadTranslator(locale: string): Promise<Translator> {
  const language = resolveLanguage(locale)
  return createTranslator(await loaders[language](), language, localeOf(locale, language))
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
