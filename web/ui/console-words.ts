import { useTranslator } from './translator.ts'
import type { composerEn } from './words/composer-en.ts'
import type { consoleEn } from './words/console-en.ts'
import { type Key, loadStaffTranslator, type Translator, type WordLoaders } from './words.ts'

export type ConsoleKey = Key | keyof typeof consoleEn | keyof typeof composerEn
export type ConsoleTranslator = Translator<ConsoleKey>

/** Includes the widget's texts, because shared components use them. */
const loaders: WordLoaders<ConsoleKey> = {
  en: async () => ({
    ...(await import('./words/en.ts')).en,
    ...(await import('./words/console-en.ts')).consoleEn,
    ...(await import('./words/composer-en.ts')).composerEn,
  }),
  'zh-CN': async () => ({
    ...(await import('./words/zh-CN.ts')).zhCN,
    ...(await import('./words/console-zh-CN.ts')).consoleZhCN,
    ...(await import('./words/composer-zh-CN.ts')).composerZhCN,
  }),
}

export const loadConsoleTranslator = (locale: string): Promise<ConsoleTranslator> =>
  loadStaffTranslator(loaders, locale)

/** Returns the console's translator. The page must have passed `loadConsoleTranslator`'s result to `setTranslator`. */
export const useWords = () => useTranslator() as ConsoleTranslator
