import { useTranslator } from '../ui/translator.ts'
import type { clusterEn } from '../ui/words/cluster-en.ts'
import type { sharedEn } from '../ui/words/shared-en.ts'
import { type Key, loadStaffTranslator, type Translator, type WordLoaders } from '../ui/words.ts'

export type ClusterKey = Key | keyof typeof clusterEn | keyof typeof sharedEn
export type ClusterTranslator = Translator<ClusterKey>

const loaders: WordLoaders<ClusterKey> = {
  en: async () => {
    const [{ en }, { clusterEn }, { sharedEn }] = await Promise.all([
      import('../ui/words/en.ts'),
      import('../ui/words/cluster-en.ts'),
      import('../ui/words/shared-en.ts'),
    ])
    return { ...en, ...clusterEn, ...sharedEn }
  },
  'zh-CN': async () => {
    const [{ zhCN }, { clusterZhCN }, { sharedZhCN }] = await Promise.all([
      import('../ui/words/zh-CN.ts'),
      import('../ui/words/cluster-zh-CN.ts'),
      import('../ui/words/shared-zh-CN.ts'),
    ])
    return { ...zhCN, ...clusterZhCN, ...sharedZhCN }
  },
}

export const loadClusterTranslator = (locale: string): Promise<ClusterTranslator> =>
  loadStaffTranslator(loaders, locale)

/**
 * Returns the translator for the user's language. The page must first pass the result of `loadClusterTranslator` to
 * `setTranslator`.
 */
export const useWords = () => useTranslator() as ClusterTranslator
