import { useTranslator } from './translator.ts'
import type { sharedEn } from './words/shared-en.ts'
import type { Key, Translator } from './words.ts'

/** Returns the translator for texts that the admin pages and the cluster page share. */
export const useSharedWords = () => useTranslator() as Translator<Key | keyof typeof sharedEn>
