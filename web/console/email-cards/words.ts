import { withWords } from '../../ui/page-words.ts'
import { emailCardsEn } from '../../ui/words/email-cards-en.ts'
import { emailCardsZhCN } from '../../ui/words/email-cards-zh-CN.ts'

export const useCardWords = withWords(emailCardsEn, emailCardsZhCN)
