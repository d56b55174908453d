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
  en: async () => {
    const [
      { en },
      { consoleEn },
      { composerEn },
      { adminEn },
      { adminSystemsEn },
      { adminBotsEn },
      { importEn },
      { sharedEn },
    ] = await Promise.all([
      import('../ui/words/en.ts'),
      import('../ui/words/console-en.ts'),
      import('../ui/words/composer-en.ts'),
      import('../ui/words/admin-en.ts'),
      import('../ui/words/admin-systems-en.ts'),
      import('../ui/words/admin-bots-en.ts'),
      import('../ui/words/import-en.ts'),
      import('../ui/words/shared-en.ts'),
    ])
    return {
      ...en,
      ...consoleEn,
      ...composerEn,
      ...adminEn,
      ...adminSystemsEn,
      ...adminBotsEn,
      ...importEn,
      ...sharedEn,
    }
  },
  'zh-CN': async () => {
    const [
      { zhCN },
      { consoleZhCN },
      { composerZhCN },
      { adminZhCN },
      { adminSystemsZhCN },
      { adminBotsZhCN },
      { importZhCN },
      { sharedZhCN },
    ] = await Promise.all([
      import('../ui/words/zh-CN.ts'),
      import('../ui/words/console-zh-CN.ts'),
      import('../ui/words/composer-zh-CN.ts'),
      import('../ui/words/admin-zh-CN.ts'),
      import('../ui/words/admin-systems-zh-CN.ts'),
      import('../ui/words/admin-bots-zh-CN.ts'),
      import('../ui/words/import-zh-CN.ts'),
      import('../ui/words/shared-zh-CN.ts'),
    ])
    return {
      ...zhCN,
      ...consoleZhCN,
      ...composerZhCN,
      ...adminZhCN,
      ...adminSystemsZhCN,
      ...adminBotsZhCN,
      ...importZhCN,
      ...sharedZhCN,
    }
  },
}

export const loadAdminTranslator = (locale: string): Promise<AdminTranslator> => loadStaffTranslator(loaders, locale)

/**
 * Returns the translator for the user's language. The page must first pass the result of `loadAdminTranslator` to
 * `setTranslator`.
 */
export const useWords = () => useTranslator() as AdminTranslator
