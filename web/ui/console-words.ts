import { useTranslator } from './translator.ts'
import type { composerEn } from './words/composer-en.ts'
import type { consoleEn } from './words/console-en.ts'
import { type Key, loadStaffTranslator, type Translator, type WordLoaders } from './words.ts'

export type ConsoleKey = Key | keyof typeof consoleEn | keyof typeof composerEn
export type ConsoleTranslator = Translator<ConsoleKey>

/** Includes the widget's texts, because shared components use them. */
const loaders: WordLoaders<ConsoleKey> = {
  en: async () => {
    const [{ en }, { consoleEn }, { composerEn }] = await Promise.all([
      import('./words/en.ts'),
      import('./words/console-en.ts'),
      import('./words/composer-en.ts'),
    ])
    return { ...en, ...consoleEn, ...composerEn }
  },
  'zh-CN': async () => {
    const [{ zhCN }, { consoleZhCN }, { composerZhCN }] = await Promise.all([
      import('./words/zh-CN.ts'),
      import('./words/console-zh-CN.ts'),
      import('./words/composer-zh-CN.ts'),
    ])
    return { ...zhCN, ...consoleZhCN, ...composerZhCN }
  },
}

export const loadConsoleTranslator = (locale: string): Promise<ConsoleTranslator> =>
  loadStaffTranslator(loaders, locale)

/** Returns the console's translator. The page must have passed `loadConsoleTranslator`'s result to `setTranslator`. */
export const useWords = () => useTranslator() as ConsoleTranslator
