import { useTranslator } from './translator.ts'
import type { sharedEn } from './words/shared-en.ts'
import type { Key, Translator } from './words.ts'

/** What the administration and the page about the cluster both say. */
export const useSharedWords = () => useTranslator() as Translator<Key | keyof typeof sharedEn>
