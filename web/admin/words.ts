import type { ConsoleKey } from '../ui/console-words.ts'
import { useTranslator } from '../ui/translator.ts'
import type { adminBotsEn } from '../ui/words/admin-bots-en.ts'
import type { adminEn } from '../ui/words/admin-en.ts'
import type { adminSystemsEn } from '../ui/words/admin-systems-en.ts'
import type { importEn } from '../ui/words/import-en.ts'
import type { sharedEn } from '../ui/words/shared-en.ts'
import { loadStaffTranslator, type Translator, type WordLoaders } from '../ui/words.ts'

export type AdminKey =
  | ConsoleKey
  | keyof typeof adminEn
  | keyof typeof adminSystemsEn
  | keyof typeof adminBotsEn
  | keyof typeof importEn
  | keyof typeof sharedEn
export type AdminTranslator = Translator<AdminKey>

/** These include the widget's and the console's texts, because the sign-in form and the preview use them. */
const loaders: WordLoaders<AdminKey> = {
  en: async () => ({
    ...(await import('../ui/words/en.ts')).en,
    ...(await import('../ui/words/console-en.ts')).consoleEn,
    ...(await import('../ui/words/composer-en.ts')).composerEn,
    ...(await import('../ui/words/admin-en.ts')).adminEn,
    ...(await import('../ui/words/admin-systems-en.ts')).adminSystemsEn,
    ...(await import('../ui/words/admin-bots-en.ts')).adminBotsEn,
    ...(await import('../ui/words/import-en.ts')).importEn,
    ...(await import('../ui/words/shared-en.ts')).sharedEn,
  }),
  'zh-CN': async () => ({
    ...(await import('../ui/words/zh-CN.ts')).zhCN,
    ...(await import('../ui/words/console-zh-CN.ts')).consoleZhCN,
    ...(await import('../ui/words/composer-zh-CN.ts')).composerZhCN,
    ...(await import('../ui/words/admin-zh-CN.ts')).adminZhCN,
    ...(await import('../ui/words/admin-systems-zh-CN.ts')).adminSystemsZhCN,
    ...(await import('../ui/words/admin-bots-zh-CN.ts')).adminBotsZhCN,
    ...(await import('../ui/words/import-zh-CN.ts')).importZhCN,
    ...(await import('../ui/words/shared-zh-CN.ts')).sharedZhCN,
  }),
}

export const loadAdminTranslator = (locale: string): Promise<AdminTranslator> => loadStaffTranslator(loaders, locale)

/**
 * Returns the translator for the user's language. The page must first pass the result of `loadAdminTranslator` to
 * `setTranslator`.
 */
export const useWords = () => useTranslator() as AdminTranslator
