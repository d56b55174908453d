import { withWords } from '../page-words.ts'
import { signInEn } from '../words/sign-in-en.ts'
import { signInZhCN } from '../words/sign-in-zh-CN.ts'

export const useSignInWords = withWords(signInEn, signInZhCN)

export type SignInTranslator = ReturnType<typeof useSignInWords>
export type SignInKey = Parameters<SignInTranslator>[0]
