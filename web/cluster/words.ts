import { useTranslator } from '../ui/translator.ts'
import type { clusterEn } from '../ui/words/cluster-en.ts'
import type { sharedEn } from '../ui/words/shared-en.ts'
import { type Key, loadStaffTranslator, type Translator, type WordLoaders } from '../ui/words.ts'

export type ClusterKey = Key | keyof typeof clusterEn | keyof typeof sharedEn
export type ClusterTranslator = Translator<ClusterKey>

const loaders: WordLoaders<ClusterKey> = {
  en: async () => ({
    ...(await import('../ui/words/en.ts')).en,
    ...(await import('../ui/words/cluster-en.ts')).clusterEn,
    ...(await import('../ui/words/shared-en.ts')).sharedEn,
  }),
  'zh-CN': async () => ({
    ...(await import('../ui/words/zh-CN.ts')).zhCN,
    ...(await import('../ui/words/cluster-zh-CN.ts')).clusterZhCN,
    ...(await import('../ui/words/shared-zh-CN.ts')).sharedZhCN,
  }),
}

export const loadClusterTranslator = (locale: string): Promise<ClusterTranslator> =>
  loadStaffTranslator(loaders, locale)

/**
 * Returns the translator for the user's language. The page must first pass the result of `loadClusterTranslator` to
 * `setTranslator`.
 */
export const useWords = () => useTranslator() as ClusterTranslator
