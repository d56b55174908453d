// Translation. `languages.ts` loads the widget's languages; the staff pages are in English and Chinese.
import { createCache } from './cache.ts'
import type { en } from './words/en.ts'

/** A text with `{placeholders}`, or its plural forms, of which the parameter `n` selects one. */
export type Word = string | ({ readonly other: string } & { readonly [form in Intl.LDMLPluralRule]?: string })
export type Key = keyof typeof en
/** All texts of the widget. A language that lacks one does not compile. */
export type Words = { readonly [key in Key]: Word }

/** A language of the staff pages. */
export type Language = 'en' | 'zh-CN'

const RIGHT_TO_LEFT = /^(ar|ckb|dv|fa|he|ps|sd|ug|ur|yi)\b/i

export const resolveLanguage = (locale: string): Language => (/^zh\b/i.test(locale) ? 'zh-CN' : 'en')

/** Returns texts in one language. */
export interface Translator<TextKey extends string = Key> {
  (key: TextKey, params?: Readonly<Record<string, string | number>>): string
  /** The language of the texts, for the `lang` attribute. */
  readonly language: string
  /** The locale for dates and numbers. It has the user's region if their language matches the texts. */
  readonly locale: string
  readonly direction: 'ltr' | 'rtl'
}

export function createTranslator<TextKey extends string>(
  words: Readonly<Record<TextKey, Word>>,
  language: string,
  locale = language,
): Translator<TextKey> {
  const plural = createCache(() => new Intl.PluralRules(locale))
  const numberFormat = createCache(() => new Intl.NumberFormat(locale))
  const t = (key: TextKey, params: Readonly<Record<string, string | number>> = {}) => {
    const word = words[key]
    const text = typeof word === 'string' ? word : (word[plural().select(Number(params.n))] ?? word.other)
    return text.replace(/\{(\w+)\}/g, (placeholder, name) => {
      const value = params[name]
      return typeof value === 'number' ? numberFormat().format(value) : (value ?? placeholder)
    })
  }
  return Object.assign(t, { language, locale, direction: directionOf(language) })
}

/** For each language, a function that loads the texts of a staff page. */
export type WordLoaders<TextKey extends string> = Record<Language, () => Promise<Readonly<Record<TextKey, Word>>>>

export async function loadStaffTranslator<TextKey extends string>(loaders: WordLoaders<TextKey>, locale: string) {
  const language = resolveLanguage(locale)
  return createTranslator(await loaders[language](), language, localeOf(locale, language))
}

/** Returns the user's locale if it matches the language of the texts, or else that language. */
export const localeOf = (locale: string, language: string) => (isSameLanguage(locale, language) ? locale : language)

const directionOf = (language: string): Translator['direction'] => (RIGHT_TO_LEFT.test(language) ? 'rtl' : 'ltr')

function isSameLanguage(locale: string, language: string): boolean {
  try {
    return new Intl.Locale(locale).language === new Intl.Locale(language).language
  } catch {
    return false
  }
}
