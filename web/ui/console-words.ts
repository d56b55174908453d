import { useSay } from './say.ts'
import type { consoleEn } from './words/console-en.ts'
import { type Key, type Language, localeOf, type Say, speaker, spoken, type Word } from './words.ts'

export type ConsoleKey = Key | keyof typeof consoleEn
export type ConsoleSay = Say<ConsoleKey>

type ConsoleWords = Readonly<Record<ConsoleKey, Word>>

/** The widget's words are there, too: parts that both show say them. */
const loaders: Record<Language, () => Promise<ConsoleWords>> = {
  en: async () => ({
    ...(await import('./words/en.ts')).en,
    ...(await import('./words/console-en.ts')).consoleEn,
  }),
  'zh-CN': async () => ({
    ...(await import('./words/zh-CN.ts')).zhCN,
    ...(await import('./words/console-zh-CN.ts')).consoleZhCN,
  }),
}

export async function speakConsole(locale: string): Promise<ConsoleSay> {
  const language = spoken(locale)
  return speaker(await loaders[language](), language, localeOf(locale, language))
}

/** The words of the reader's language. Pages of the console have called `setSay` with what `speakConsole` gave. */
export const useWords = () => useSay() as ConsoleSay
