import { withWords } from '../../ui/page-words.ts'
import { adminSignInEn } from '../../ui/words/admin-sign-in-en.ts'
import { adminSignInZhCN } from '../../ui/words/admin-sign-in-zh-CN.ts'

export const useAuthWords = withWords(adminSignInEn, adminSignInZhCN)
