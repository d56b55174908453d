import { withWords } from '../../ui/page-words.ts'
import { visitorEn } from '../../ui/words/visitor-en.ts'
import { visitorZhCN } from '../../ui/words/visitor-zh-CN.ts'

export const useVisitorWords = withWords(visitorEn, visitorZhCN)

export type VisitorKey = Parameters<ReturnType<typeof useVisitorWords>>[0]
