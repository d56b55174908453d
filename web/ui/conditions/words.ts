import { withWords } from '../page-words.ts'
import { conditionsEn } from '../words/conditions-en.ts'
import { conditionsZhCN } from '../words/conditions-zh-CN.ts'

export type ConditionKey = keyof typeof conditionsEn
export const useEditorWords = withWords<ConditionKey>(conditionsEn, conditionsZhCN)
export type EditorTranslator = ReturnType<typeof useEditorWords>

/** The text with this key, if there is one. A newer node can list facts that this page has no name for. */
export const textOf = (key: string, t: EditorTranslator) => (key in conditionsEn ? t(key as ConditionKey) : undefined)
