import { useTranslator } from '../ui/translator.ts'
import type { sharedEn } from '../ui/words/shared-en.ts'
import { type Key, loadStaffTranslator, type Translator, type WordLoaders } from '../ui/words.ts'

const docsEn = {
  'docs.title': 'Admin API reference',
  'docs.token': 'API token',
  'docs.token_hint': 'Used only for requests from this page, and never saved. To create a token, run:',
  'docs.load_failed': "Couldn't load the API reference. Reload the page to try again.",
}

const docsZhCN: typeof docsEn = {
  'docs.title': '管理 API 参考',
  'docs.token': 'API 令牌',
  'docs.token_hint': '仅用于从本页发送的请求，不会保存。如需创建令牌，请运行：',
  'docs.load_failed': '无法加载 API 参考，请刷新页面重试。',
}

type DocsKey = Key | keyof typeof docsEn | keyof typeof sharedEn

const loaders: WordLoaders<DocsKey> = {
  en: async () => {
    const [{ en }, { sharedEn }] = await Promise.all([import('../ui/words/en.ts'), import('../ui/words/shared-en.ts')])
    return { ...en, ...docsEn, ...sharedEn }
  },
  'zh-CN': async () => {
    const [{ zhCN }, { sharedZhCN }] = await Promise.all([
      import('../ui/words/zh-CN.ts'),
      import('../ui/words/shared-zh-CN.ts'),
    ])
    return { ...zhCN, ...docsZhCN, ...sharedZhCN }
  },
}

export const loadDocsTranslator = (locale: string) => loadStaffTranslator(loaders, locale)

export const useWords = () => useTranslator() as Translator<DocsKey>
