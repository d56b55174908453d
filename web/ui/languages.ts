// The widget's languages. Only the visitor's is loaded. To add one, add a file to `words/` and a line to `loaders`.
import { matchLanguage } from './locale.ts'
import { createTranslator, localeOf, type Translator, type Words } from './words.ts'

const loaders = {
  en: () => import('./words/en.ts'),
  'zh-CN': () => import('./words/zh-CN.ts'),
  'zh-TW': () => import('./words/zh-TW.ts'),
  ja: () => import('./words/ja.ts'),
  ko: () => import('./words/ko.ts'),
  es: () => import('./words/es.ts'),
  pt: () => import('./words/pt.ts'),
  fr: () => import('./words/fr.ts'),
  de: () => import('./words/de.ts'),
  ru: () => import('./words/ru.ts'),
  ar: () => import('./words/ar.ts'),
} satisfies Record<string, () => Promise<Record<string, Words>>>

export const WIDGET_LANGUAGES = Object.keys(loaders) as (keyof typeof loaders)[]

/** Loads a language's texts, which are the only export of its file. */
export const loadWords = async (language: keyof typeof loaders) => Object.values(await loaders[language]())[0] as Words

/** Loads the closest language to `locale`, or else English. */
export async function loadTranslator(locale: string): Promise<Translator> {
  const language = matchLanguage(WIDGET_LANGUAGES, locale) ?? 'en'
  return createTranslator(await loadWords(language), language, localeOf(locale, language))
}
